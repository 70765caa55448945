/**
 * Parses the text of a policy into rules. Consul's resources without a counterpart in Heddle (`keyring`, `mesh`,
 * `peering`, `intentions`, `identity`) are validated and have no effect. Anything else that is unknown is rejected, because a
 * typing error in a `deny` rule would grant access. Source: Consul, "ACL rules reference".
 *
 * Consul accepts an access in any case, but lets one with capitals lose against any other rule for the same name, and for `acl` and
 * `operator` even against none. Such a grant does the same here, so that a move widens no right. A denial always applies.
 */
import { type Entry, invalid, parseEntries } from "./hcl.ts";
import { type Access, contains, namedResources, type Rule, soleResources } from "./rule.ts";

/** Text of a policy's rules. */
export const rulesBytesMax = 64 * 1024;
/** Rules per policy. */
export const rulesPerPolicyMax = 2048;

/** Is called for each form that the previous release refuses. An idle one seems to grant or restrict access, and does not. */
export type OnRareForm = (form: string, isIdle: boolean) => void;

interface ParsedRule extends Rule {
  /** Applies only while the token has no other rule for the name. */
  readonly isWeak?: true;
}

/** Returns the rules that these policies give a token. @param all all policies of that token @throws REGISTRY_INVALID */
export function parsePolicies(texts: readonly string[], all = texts): readonly Rule[] {
  const rules = texts.flatMap((text) => parseRules(text));
  if (!rules.some(({ isWeak }) => isWeak)) return rules;
  const subjectOf = ({ resource, match, name }: Rule) => `${resource} ${match} ${name}`;
  const isFirm = ({ isWeak }: ParsedRule) => !isWeak;
  const decided = new Set(all.flatMap((text) => parseRules(text).filter(isFirm).map(subjectOf)));
  return [...Map.groupBy(rules, subjectOf)].flatMap(([subject, rivals]) => {
    if (decided.has(subject)) return rivals.filter(isFirm);
    const { isWeak: _, ...lowest } = rivals.reduce((a, b) => (contains(a.access, b.access) ? b : a));
    return lowest;
  });
}

/** @throws REGISTRY_INVALID */
export function parseRules(text: string, onRare: OnRareForm = () => undefined): readonly ParsedRule[] {
  if (Buffer.byteLength(text) > rulesBytesMax) throw invalid(`they have more than ${rulesBytesMax} bytes`);
  const rules = parseEntries(text).flatMap((entry) => rulesOf(entry, onRare));
  if (rules.length > rulesPerPolicyMax) throw invalid(`there are more than ${rulesPerPolicyMax}`);
  return rules;
}

function rulesOf({ name, value }: Entry, onRare: OnRareForm): ParsedRule[] {
  const sole = soleResources.find((resource) => resource === name);
  if (sole) {
    const grant = grantOf(name, value, onRare);
    if (grant.isWeak) onRare(`${name} = ${JSON.stringify(value)}, with capitals,`, true);
    return grant.isWeak ? [] : [{ resource: sole, match: "exact", name: "", ...grant }];
  }
  if (name === "keyring" || name === "mesh" || name === "peering") {
    grantOf(name, value, onRare);
    return [];
  }
  const resource = namedResources.find((one) => name === one || name === `${one}_prefix`);
  if (name === "identity" || name === "identity_prefix") onRare(`the rule ${name}`, false);
  else if (!resource) throw invalid(`unknown rule ${JSON.stringify(name)}`);
  if (typeof value === "string")
    throw invalid(`${name} requires a name and a policy: ${name} "…" { policy = "read" }`);
  const match = name === resource ? "exact" : "prefix";
  const rules = value.map((one) => ({ name: one.name, ...policyOf(name, one, onRare) }));
  return resource ? rules.map((rule) => ({ resource, match, ...rule })) : [];
}

type Grant = Pick<ParsedRule, "access" | "isWeak">;

function policyOf(kind: string, { name, value }: Entry, onRare: OnRareForm): Grant {
  const what = `${kind} ${JSON.stringify(name)}`;
  if (typeof value === "string") throw invalid(`${what} requires { policy = "read" }`);
  let policy: Grant | undefined;
  for (const field of value) {
    if (field.name === "intentions" && /^(?:service|identity)/.test(kind))
      grantOf(`${what}: intentions`, field.value, onRare);
    // Only Consul Enterprise runs this code.
    else if (field.name === "sentinel" && typeof field.value !== "string") onRare(`${what}: sentinel`, true);
    else if (field.name === "policy" && policy === undefined) policy = grantOf(what, field.value, onRare);
    else throw invalid(`${what}: unexpected ${JSON.stringify(field.name)}`);
  }
  if (policy === undefined) throw invalid(`${what} has no policy`);
  if (policy.access === "list" && !kind.startsWith("key"))
    throw invalid(`${what}: "list" applies only to keys`);
  return policy;
}

function grantOf(what: string, value: Entry["value"], onRare: OnRareForm): Grant {
  const access = typeof value === "string" ? value.toLowerCase() : "";
  if (!isAccess(access)) throw invalid(`${what}: invalid policy ${JSON.stringify(value)}`);
  if (access === value) return { access };
  onRare(`${what}: ${JSON.stringify(value)}, with capitals,`, false);
  return access === "deny" ? { access } : { access, isWeak: true };
}

function isAccess(text: string): text is Access {
  return ["deny", "read", "list", "write"].includes(text);
}

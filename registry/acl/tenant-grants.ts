/**
 * Judges the policies of tenants' tokens and roles. A write is refused if it links a policy that asks for more than a tenant can
 * have. A policy or role can also change later, and a login combines binding rules, so such links exist nevertheless. They grant
 * nothing (tenant-rights.ts), and are reported. Pure.
 *
 * Cost of a report: one pass over the tokens and roles per change of an ACL record.
 */
import { shellWord } from "../../base/text/index.ts";
import { type AclRecords, anonymousTokenId, type PolicyEntry, type TokenRecord } from "./acl-model.ts";
import type { AclReads } from "./acl-state.ts";
import { parseRules } from "./parse-rules.ts";
import type { Rule } from "./rule.ts";
import { isExcess, tenantRights } from "./tenant-rights.ts";
import { tenantTemplate } from "./tenant-rules.ts";
import { furtherPolicies, type GrantHolder, tenantUses } from "./token-rights.ts";

export interface Excess {
  readonly tenant: string;
  readonly policy: PolicyEntry;
  readonly rule: Rule;
}

/** Returns the first rule of a tenant's token or role that asks for too much. */
export function excessOf(holder: GrantHolder, acl: AclReads): Excess | undefined {
  const tenant = tenantUses(holder, acl)[0]?.name;
  if (tenant === undefined) return undefined;
  for (const policy of furtherPolicies(holder, acl)) {
    const rule = rulesOf(policy).find((each) => isExcess(each, tenant, acl.tenants));
    if (rule) return { tenant, policy, rule };
  }
  return undefined;
}

export function excessRefusal({ tenant, policy, rule }: Excess): string {
  const fix =
    policy.name === "builtin/global-read-only"
      ? `use \`heddle tenant token create --tenant ${shellWord(tenant)} --read-only\``
      : "leave it out, or create a separate token for it";
  return `apply ${tenantTemplate}: ${titleOf(policy)} has ${ruleText(rule)}, which a tenant cannot get; ${fix}`;
}

export interface ExcessFacts {
  readonly tenant: string;
  readonly policy: string;
  readonly holders: readonly { readonly kind: "role" | "token"; readonly id: string }[];
}

interface Findings {
  readonly version: number;
  readonly problems: ReadonlyMap<string, readonly ExcessFacts[]>;
  readonly narrowed: ReadonlySet<string>;
}

const findings = new WeakMap<AclReads, Findings>();
const problemsPerTenantMax = 10;

/** Returns one problem per policy that asks for too much. The facts name no rule, because a rule can name another tenant. */
export function tenantTokenProblems(acl: AclReads, tenant: string): readonly ExcessFacts[] {
  return findingsOf(acl).problems.get(tenant) ?? [];
}

/** Returns the IDs of the tokens whose policies leave them less than their tenant's rights. */
export function narrowedTokens(acl: AclReads): ReadonlySet<string> {
  return findingsOf(acl).narrowed;
}

function findingsOf(acl: AclReads): Findings {
  const known = findings.get(acl);
  if (known?.version === acl.version) return known;
  const tokens = acl.tenants.size === 0 ? [] : acl.tokens.list();
  const found = {
    version: acl.version,
    problems: problemsOf(tokens, acl),
    narrowed: new Set(tokens.filter((token) => isNarrowedByPolicy(token, acl)).map(({ id }) => id)),
  };
  findings.set(acl, found);
  return found;
}

function problemsOf(tokens: readonly TokenRecord[], acl: AclReads): Findings["problems"] {
  const holders: readonly (TokenRecord | AclRecords["roles"])[] = [...acl.roles.list(), ...tokens];
  const links = holders.flatMap((holder) => {
    const excess = excessOf(holder, acl);
    return excess ? { ...excess, holder } : [];
  });
  const problems = new Map<string, ExcessFacts[]>();
  for (const same of Map.groupBy(links, ({ tenant, policy }) => `${tenant} ${policy.id}`).values()) {
    const [{ tenant, policy }] = same as [(typeof links)[number]];
    const holders = same.map(({ holder }): ExcessFacts["holders"][number] =>
      "name" in holder ? { kind: "role", id: holder.name } : { kind: "token", id: holder.id },
    );
    const before = problems.get(tenant) ?? [];
    const problem = { tenant, policy: titleOf(policy), holders };
    if (before.length < problemsPerTenantMax) problems.set(tenant, [...before, problem]);
  }
  return problems;
}

/** A token with `team` has the policies of its creator. The rules `acl` and `agent` restrict no data, and do not count. */
function isNarrowedByPolicy(token: TokenRecord, acl: AclReads): boolean {
  const tenant = tenantUses(token, acl)[0]?.name;
  if (tenant === undefined || token.team || token.id === anonymousTokenId) return false;
  const rules = furtherPolicies(token, acl)
    .flatMap(rulesOf)
    .filter(({ resource }) => resource !== "acl" && resource !== "agent");
  return tenantRights(tenant, rules, false).narrowed !== undefined;
}

const parsed = new WeakMap<PolicyEntry, readonly Rule[]>();

/** A token with unreadable rules has no rights at all, so nothing is left to judge. */
export function rulesOf(policy: PolicyEntry): readonly Rule[] {
  try {
    const rules = parsed.get(policy) ?? parseRules(policy.rules);
    parsed.set(policy, rules);
    return rules;
  } catch {
    return [];
  }
}

function titleOf({ name, description }: PolicyEntry): string {
  return name.startsWith("synthetic-policy-")
    ? `template ${description.split(" ").at(-1)}`
    : `policy ${name}`;
}

export function ruleText({ resource, match, name, access }: Rule): string {
  if (resource === "acl" || resource === "operator") return `${resource} = "${access}"`;
  return `${resource}${match === "prefix" ? "_prefix" : ""} ${JSON.stringify(name.slice(0, 64))} { policy = "${access}" }`;
}

/** Limits of ACL records, and the checks that each record passes before it is written. Pure. */
import { FabricError } from "../../base/errors/index.ts";
import { knownTenant } from "../../base/tenancy/index.ts";
import type { AclKind, AclRecords, Grants, TokenRecord } from "./acl-model.ts";
import type { AclReads } from "./acl-state.ts";
import { parseRules } from "./parse-rules.ts";
import { syntheticPolicies } from "./templates.ts";
import { excessOf, excessRefusal } from "./tenant-grants.ts";
import { tenantTemplate } from "./tenant-rules.ts";

export const aclLimits = {
  /** ACL tokens. */
  tokensMax: 65_536,
  /** ACL policies, including the built-in ones. */
  policiesMax: 4096,
  /** ACL roles. */
  rolesMax: 4096,
  /** Auth methods. */
  authMethodsMax: 256,
  /** Binding rules of all auth methods. */
  bindingRulesMax: 4096,
  /** Maximum number of policies, roles, templates, and identities of each kind, per token or role. */
  grantsPerTokenMax: 128,
  /** Description of an ACL record, including the `Meta` of a login. */
  aclTextBytesMax: 1024,
  /** `Config` of an auth method. */
  authConfigBytesMax: 64 * 1024,
  /** Lifetime of a token that has an expiry. */
  tokenLifetimeMaxMs: 3650 * 86_400_000,
} as const;

/** Each check throws REGISTRY_INVALID, REGISTRY_LIMIT or TENANT_NOT_FOUND. */
export const aclChecks: { readonly [Kind in AclKind]: (record: AclRecords[Kind], acl: AclReads) => void } = {
  tokens(token, acl) {
    assertText("Name", token.displayName ?? "");
    assertGrants(token, acl, token.roles);
    if (token.team) assertOfTeam(token, token.team.creator?.id);
    if (token.expiresAtMs !== undefined) assertLifetime("expiration", token.expiresAtMs - token.createdAtMs);
  },
  policies({ name, rules, isFromConsul }, acl) {
    // Consul allows one slash, and reserves the folder `builtin`.
    assertName("Policy", name.replace(/^(?!builtin\/)([^/]+)\//i, "$1-"), 128);
    parseRules(rules, (form, isIdle) => {
      if (isIdle && !isFromConsul) throw invalid(`Invalid Policy: ${form} would have no effect; change it`);
      if (!acl.isRaised) throw invalid(`Invalid Policy: ${form} needs \`heddle upgrade finish\``);
    });
  },
  roles(role, acl) {
    assertName("Role", role.name, 256);
    assertGrants(role, acl, []);
  },
  authMethods({ name, displayName, tokenTtlMs, tokenLocality, tokenNameFormat = "", config }) {
    assertName("Auth Method", name, 128);
    assertText("DisplayName", displayName);
    assertText("TokenNameFormat", tokenNameFormat);
    assertText("Config", JSON.stringify(config), aclLimits.authConfigBytesMax);
    if (tokenTtlMs !== 0) assertLifetime("MaxTokenTTL", tokenTtlMs);
    if (!["", "local", "global"].includes(tokenLocality))
      throw invalid("Invalid Auth Method: TokenLocality should be one of 'local' or 'global'");
  },
  bindingRules({ bindName, bindVariable }) {
    assertText("BindName", bindName);
    assertText("BindVars", bindVariable);
  },
};

function assertGrants(grants: Grants, acl: AclReads, roles: readonly string[]): void {
  const { policies, serviceIdentities, nodeIdentities, templates } = grants;
  for (const { length } of [policies, roles, serviceIdentities, nodeIdentities, templates])
    if (length > aclLimits.grantsPerTokenMax) throw full("grants of one token or role", "grantsPerTokenMax");
  for (const id of policies)
    if (!acl.policies.get(id)) throw invalid(`No such ACL policy with ID ${JSON.stringify(id)}`);
  for (const id of roles)
    if (!acl.roles.get(id)) throw invalid(`No such ACL role with ID ${JSON.stringify(id)}`);
  if (nodeIdentities.some(({ datacenter }) => datacenter === ""))
    throw invalid("Node identity is missing the Datacenter field");
  syntheticPolicies(grants);
  const [tenant, other] = new Set(
    templates.filter(({ template }) => template === tenantTemplate).map(({ name }) => name),
  );
  if (other !== undefined)
    throw invalid(`apply ${tenantTemplate}: it is given for two tenants; create a token for each`);
  if (tenant !== undefined) knownTenant(`apply ${tenantTemplate}`, tenant, acl.tenants);
  // A login is not refused, because that would stop the jobs of a team after an upgrade. The policy is reported.
  const excess = "authMethod" in grants ? undefined : excessOf(grants, acl);
  if (excess) throw invalid(excessRefusal(excess));
}

function assertOfTeam(token: TokenRecord, creator: string | undefined): void {
  const { policies, roles, serviceIdentities, nodeIdentities, templates } = token;
  if (!templates.some(({ template }) => template === tenantTemplate))
    throw invalid(`update a token: it must keep ${tenantTemplate}; create another token`);
  if (
    creator !== undefined &&
    [policies, roles, serviceIdentities, nodeIdentities, templates].flat().length > 1
  )
    throw invalid(`update a token: it has the policies of its creator; update token ${creator} instead`);
}

function assertName(title: string, name: string, lengthMax: number): void {
  if (/^[\w-]+$/.test(name) && name.length <= lengthMax) return;
  throw invalid(
    `Invalid ${title}: invalid Name. Only alphanumeric characters, '-' and '_' are allowed, ${lengthMax} at most`,
  );
}

function assertLifetime(field: string, lifetimeMs: number): void {
  if (lifetimeMs > 0 && lifetimeMs <= aclLimits.tokenLifetimeMaxMs) return;
  throw invalid(`Invalid ${field}: a token must expire in the future, and within ten years`);
}

export function assertText(field: string, text: string, bytesMax: number = aclLimits.aclTextBytesMax): void {
  if (Buffer.byteLength(text) > bytesMax) throw invalid(`${field} has more than ${bytesMax} bytes`);
}

export function invalid(message: string): FabricError {
  return new FabricError("REGISTRY_INVALID", message);
}

export function full(what: string, limit: keyof typeof aclLimits): FabricError {
  const max = aclLimits[limit];
  const message = `write ${what}: the maximum of ${max} is reached; delete unused ones`;
  return new FabricError("REGISTRY_LIMIT", message, { details: { limit, max } });
}

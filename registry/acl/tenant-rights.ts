/**
 * Combines the rights of a tenant with the further rules of one of its tokens. Pure.
 *
 * A further rule can do three things:
 * - It shares keys, services, queries or events of the operator.
 * - It narrows the tenant's own rights. A rule for the tenant's prefix, or for a name within it, replaces the tenant's rule.
 *   A rule for a shorter prefix does so only with `deny`, because `key_prefix "" { policy = "read" }` is the way to share.
 *   The rules `operator`, `acl` and `agent` limit the routes that are open to a tenant without such a right.
 * - It asks for more than a tenant can have, and then grants nothing (`isExcess`).
 */
import type { TenantNames } from "../../base/tenancy/index.ts";
import type { NarrowedRights, RightsSpec } from "./rights.ts";
import { type Access, comparedName, contains, type Resource, type Rule, stronger } from "./rule.ts";
import { isOwnable, ownerOf, tenantRules } from "./tenant-rules.ts";

export type TenantRights = Pick<RightsSpec, "rules" | "tenant" | "narrowed">;

export function tenantRights(tenant: string, further: readonly Rule[], isReadOnly: boolean): TenantRights {
  const capped = (rule: Rule): Rule =>
    isReadOnly && rule.access === "write" ? { ...rule, access: "read" } : rule;
  const limitOf = (resource: Resource) =>
    further
      .flatMap((rule) => (rule.resource === resource ? rule.access : []))
      .reduce(weaker, isReadOnly ? "read" : "write");
  const full = tenantRules(tenant);
  const own = full.map((rule) => capped({ ...rule, access: narrowedAccess(rule, further) }));
  const shared = further.filter(({ resource }) => isOwnable(resource)).map(capped);
  const ofNodes = further
    .filter(({ resource, access }) => resource === "session" || (resource === "node" && access !== "write"))
    .map(capped);
  const limits: NarrowedRights["limits"] = {
    operator: limitOf("operator"),
    acl: limitOf("acl"),
    agent: limitOf("agent") === "deny" ? "deny" : "write",
  };
  const isNarrowed =
    own.some(({ access }, at) => access !== full[at]?.access) ||
    ofNodes.some(({ resource, access }) => !contains(access, resource === "node" ? "read" : "write")) ||
    Object.values(limits).some((limit) => limit !== "write");
  if (!isNarrowed) return { rules: shared, tenant };
  return { rules: [], tenant, narrowed: { tenant, rules: [...own, ...shared, ...ofNodes], limits } };
}

/** Whether the rule asks for a right that no token of this tenant can have. */
export function isExcess({ resource, name, access }: Rule, tenant: string, tenants: TenantNames): boolean {
  if (access === "deny" || resource === "session") return false;
  if (isOwnable(resource)) return (ownerOf(resource, name, tenants) ?? tenant) !== tenant;
  return !((resource === "node" || resource === "operator") && access === "read");
}

/** Returns the access that the further rules leave of one rule of the tenant. */
export function narrowedAccess(own: Rule, further: readonly Rule[]): Access {
  const covering = further.filter((rule) => covers(rule, own));
  const length = covering.reduce((longest, { name }) => Math.max(longest, name.length), 0);
  const deciding = combined(covering.filter(({ name }) => name.length === length));
  const narrows = deciding === "deny" || (deciding !== undefined && length === own.name.length);
  return narrows ? weaker(own.access, deciding) : own.access;
}

/** Whether the rule applies to every name that the other one applies to. */
export function covers({ resource, match, name }: Rule, other: Rule): boolean {
  return (
    resource === other.resource &&
    match === "prefix" &&
    comparedName(resource, other.name).startsWith(comparedName(resource, name))
  );
}

function combined(rules: readonly Rule[]): Access | undefined {
  return rules.length === 0 ? undefined : rules.map(({ access }) => access).reduce(stronger);
}

function weaker(a: Access, b: Access): Access {
  return contains(a, b) ? b : a;
}

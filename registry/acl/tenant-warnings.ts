/** Finds the rules that leave more access to a tenant's names than the operator may expect. Pure. */
import { anonymousTokenId, type TokenRecord } from "./acl-model.ts";
import type { AclReads } from "./acl-state.ts";
import type { Rule } from "./rule.ts";
import { rulesOf, ruleText } from "./tenant-grants.ts";
import { covers, narrowedAccess } from "./tenant-rights.ts";
import { isOwnable, tenantRules } from "./tenant-rules.ts";
import { furtherPolicies, type GrantHolder, isReadOnly, tenantUses } from "./token-rights.ts";

/** Returns a warning for each resource whose policies look like a restriction of the tenant's own names, and are none. */
export function unrestrictedWarnings(holder: GrantHolder, acl: AclReads): string[] {
  const tenant = tenantUses(holder, acl)[0]?.name;
  if (tenant === undefined || isReadOnly(holder, acl)) return [];
  const policies = furtherPolicies(holder, acl);
  const all = policies.flatMap(rulesOf);
  const written = policies.filter(({ id }) => acl.policies.get(id)).flatMap(rulesOf);
  return tenantRules(tenant).flatMap((own) => {
    if (!isOwnable(own.resource) || narrowedAccess(own, all) !== "write") return [];
    if (all.some((rule) => covers(rule, own) && rule.name.length === own.name.length)) return [];
    const rule = written.find((each) => (each.access === "write" ? covers(own, each) : covers(each, own)));
    if (!rule) return [];
    const restriction = ruleText({ ...own, access: "read" });
    return `${ruleText(rule)} takes no right from tenant ${tenant}; to restrict its own names, add ${restriction}`;
  });
}

/**
 * Returns the tokens without a tenant that have a rule for names of this one, which need not exist yet. A rule for all names
 * does not count, because the operator's own tokens have such rules.
 */
export function tokensWithRightsOn(tenant: string, acl: AclReads): readonly TokenRecord[] {
  const own = tenantRules(tenant).filter(({ resource }) => isOwnable(resource));
  const overlaps = (rule: Rule) =>
    rule.name !== "" &&
    rule.access !== "deny" &&
    own.some((each) => covers(rule, each) || covers(each, rule));
  return acl.tokens
    .list()
    .filter((token) => token.id !== anonymousTokenId && tenantUses(token, acl).length === 0)
    .filter((token) => furtherPolicies(token, acl).some((policy) => rulesOf(policy).some(overlaps)));
}

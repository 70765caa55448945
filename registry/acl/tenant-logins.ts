/**
 * Keeps tokens and logins from outlasting what confines them. A policy such as `key_prefix "" { policy = "read" }` shares only the
 * operator's keys with a tenant's token, but gives all keys to a token that has lost its `builtin/tenant`. Pure.
 *
 * Always holds: of the rules with one method and selector, the last one that confines goes only if no other one grants anything
 * without a tenant. Whether two different selectors overlap cannot be known here.
 */
import { FabricError } from "../../base/errors/index.ts";
import { type TenantNames, tenantOfName, tenantShare } from "../../base/tenancy/index.ts";
import { count, shellWord, someOf } from "../../base/text/index.ts";
import { aclLimits, invalid } from "./acl-checks.ts";
import {
  type AclEntry,
  type AclRecords,
  anonymousTokenId,
  type Grants,
  type RoleEntry,
  type TokenRecord,
} from "./acl-model.ts";
import type { AclReads } from "./acl-state.ts";
import { tenantTemplate } from "./tenant-rules.ts";
import { type GrantHolder, tenantUses } from "./token-rights.ts";

type BindingRule = AclEntry<"bindingRules">;
type RuleRecord = AclRecords["bindingRules"];

/**
 * Returns the binding rules of these tenants, each with its tenant: those for its template, its roles and its services. A rule with
 * the same method and selector as one of the first two kinds counts too, because only the tenant's logins get it. The rules
 * that confine come last, which is the order of a deletion.
 */
export function bindingRulesOfTenants(
  acl: AclReads,
  tenants: TenantNames,
): (readonly [string, BindingRule])[] {
  const rules = acl.bindingRules.list();
  const confining = (rule: BindingRule) => tenantOfRule(rule, acl);
  const byLogins = new Map(
    rules.flatMap((rule) => (confining(rule) ? [[loginsOf(rule), confining(rule)]] : [])),
  );
  const { others = [], last = [] } = Object.groupBy(rules, (rule) => (confining(rule) ? "last" : "others"));
  return [...others, ...last].flatMap((rule) => {
    const ofService = rule.bindType === "service" ? tenantOfName(rule.bindName, tenants) : undefined;
    const tenant = confining(rule) ?? ofService ?? byLogins.get(loginsOf(rule));
    return tenant !== undefined && tenants.has(tenant) ? [[tenant, rule] as const] : [];
  });
}

/** The anonymous token is exempt, because no other one can replace it. @throws REGISTRY_INVALID */
export function assertKeepsTenant(current: TokenRecord, next: TokenRecord, acl: AclReads): void {
  const [before, after] = [current, next].map((token) => tenantUses(token, acl)[0]?.name);
  if (before !== undefined && after !== before && current.id !== anonymousTokenId)
    throw invalid(
      `update a token: it must keep ${tenantTemplate}:${before}, or the role that has it; name that too, or create another token`,
    );
}

/** `next` is undefined for a deletion. @throws REGISTRY_INVALID if a token or a login would keep rights, and lose its tenant */
export function assertStaysConfined(
  current: RoleEntry,
  next: AclRecords["roles"] | undefined,
  acl: AclReads,
): void {
  const tenant = tenantUses(current, acl)[0]?.name;
  const keepsTenant = next !== undefined && tenantUses(next, acl).length > 0;
  // Tokens find a role by its ID, and binding rules by its name.
  if (tenant === undefined || (keepsTenant && acl.roles.find(next.name) === current)) return;
  const action = `${next ? "update" : "delete"} role ${JSON.stringify(current.name)}`;
  const freed = acl.tokens.list().filter((token) => {
    const left = { ...token, roles: token.roles.filter((id) => id !== current.id) };
    if (keepsTenant || left.roles.length === token.roles.length || tenantUses(left, acl).length > 0)
      return false;
    return left.roles.length > 0 || grantsAny(left) || (next !== undefined && grantsAny(next));
  });
  if (freed.length > 0)
    throw invalid(
      `${action}: ${count(freed.length, "token")} would leave tenant ${tenant}, and keep other rights; first run \`heddle acl token rm\` for ${someOf(
        freed.map(({ id }) => id),
        3,
      )}`,
    );
  const rule = acl.bindingRules
    .list()
    .find(({ bindType, bindName }) => bindType === "role" && acl.roles.find(bindName) === current);
  if (rule)
    throw invalid(
      `${action}: the logins of a binding rule would leave tenant ${tenant}; first delete /v1/acl/binding-rule/${rule.id}, or run \`heddle tenant rm ${shellWord(tenant)}\``,
    );
  const [beside] = rulesBesideComputedRole(current, acl);
  if (beside) throw invalid(`${action}: ${keptRightsRefusal(tenant, beside)}`);
}

/**
 * Returns the rules whose rights a login would keep without this role of a tenant. A rule that computes the name of a role,
 * such as `ci-${value.project}`, serves several tenants, so neither it nor the rules with its selector can go with one of them.
 */
export function rulesBesideComputedRole(role: RoleEntry, acl: AclReads): BindingRule[] {
  const rules = acl.bindingRules.list();
  return rules
    .filter((rule) => canCompute(rule, role))
    .flatMap((computing) =>
      leftUnconfined(
        rules.filter((rule) => rule !== computing && loginsOf(rule) === loginsOf(computing)),
        acl,
      ),
    );
}

/** `next` is undefined for a deletion. @throws REGISTRY_INVALID if a login would keep the rights of another rule, and lose its tenant */
export function assertLoginsStayConfined(
  current: BindingRule,
  next: RuleRecord | undefined,
  acl: AclReads,
): void {
  const tenantOf = (rule: RuleRecord) =>
    tenantOfRule(rule, acl) ??
    acl.roles.list().flatMap((role) => (canCompute(rule, role) ? tenantUses(role, acl) : []))[0]?.name;
  const tenant = tenantOf(current);
  // The rules of a deleted method admit nobody.
  if (tenant === undefined || !acl.authMethods.get(current.authMethod)) return;
  const isSame = (rule: RuleRecord) => loginsOf(rule) === loginsOf(current);
  const others = acl.bindingRules.list().filter((rule) => rule.id !== current.id && isSame(rule));
  if (next && isSame(next) && (next.bindName === current.bindName || tenantOfRule(next, acl))) return;
  const [kept] = leftUnconfined(others, acl);
  if (kept) throw invalid(`${next ? "update" : "delete"} a binding rule: ${keptRightsRefusal(tenant, kept)}`);
}

/** Returns the tenant to which the rule confines its logins, unless the rule computes its role. */
function tenantOfRule({ bindType, bindName, bindVariable }: RuleRecord, acl: AclReads): string | undefined {
  const role = bindType === "role" ? acl.roles.find(bindName) : undefined;
  return bindName === tenantTemplate ? bindVariable : role && tenantUses(role, acl)[0]?.name;
}

function canCompute({ bindType, bindName }: RuleRecord, role: RoleEntry): boolean {
  const fixed = bindName.split(/\$\{[^}]*\}/).map((text) => text.replace(/[^\w/-]/g, "\\$&"));
  return bindType === "role" && fixed.length > 1 && new RegExp(`^${fixed.join(".+")}$`, "i").test(role.name);
}

/** Takes rules for the same logins. Returns those that can grant something without a tenant, unless one always confines the login. */
function leftUnconfined(rules: readonly BindingRule[], acl: AclReads): BindingRule[] {
  if (rules.some((rule) => tenantOfRule(rule, acl))) return [];
  const bindsOnlyTenants = (rule: BindingRule) =>
    rule.bindType === "role" &&
    acl.roles
      .list()
      .filter((role) => acl.roles.find(rule.bindName) === role || canCompute(rule, role))
      .every((role) => tenantUses(role, acl).length > 0);
  return rules.filter((rule) => !bindsOnlyTenants(rule));
}

/** Returns the rules that compute their tenant from the identity, and whose selector has this name. They stay when a tenant goes. */
export function rulesThatCompute(tenant: string, acl: AclReads): BindingRule[] {
  return acl.bindingRules
    .list()
    .filter(({ bindName, bindVariable }) => bindName === tenantTemplate && bindVariable.includes("${"))
    .filter(({ selector }) => selector.toLowerCase().split(/\W/).includes(tenant));
}

export function keptRightsRefusal(tenant: string, { id, bindType, bindName }: BindingRule): string {
  return `the logins of tenant ${tenant} would keep the ${bindType} ${JSON.stringify(bindName)}, and lose their tenant; move that into the roles of tenants that need it, and first delete /v1/acl/binding-rule/${id}`;
}

function loginsOf({ authMethod, selector }: RuleRecord): string {
  return `${authMethod} ${selector}`;
}

/** The tokens that one tenant may have with those from logins, which count for no quota. */
export const tenantTokensMax = aclLimits.tokensMax * tenantShare;

/** Cost: one pass over the tokens, once the fabric has that many. @throws TENANT_QUOTA */
export function assertLoginShare(grants: GrantHolder, acl: AclReads, max = tenantTokensMax): void {
  const tenant = acl.tokens.size < max ? undefined : tenantUses(grants, acl)[0]?.name;
  if (tenant === undefined) return;
  if (acl.tokens.list().filter((token) => tenantUses(token, acl)[0]?.name === tenant).length < max) return;
  throw new FabricError("TENANT_QUOTA", `log in: tenant ${tenant} has its maximum of ${max} tokens`, {
    fix: loginShareFix,
  });
}

export const loginShareFix = "log out after use, or ask the operator to set MaxTokenTTL on the auth method";

function grantsAny({ policies, serviceIdentities, nodeIdentities, templates }: Grants): boolean {
  return [policies, serviceIdentities, nodeIdentities, templates].some(({ length }) => length > 0);
}

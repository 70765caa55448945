/** The ACL rules of a tenant's token, and the advice in its refusals. */

import { nameInTenant, type TenantNames, tenantOfKey, tenantOfName } from "../../base/tenancy/index.ts";
import { shellWord } from "../../base/text/index.ts";
import { type Access, contains, type Resource, type Rule } from "./rule.ts";

/** The templated policy that makes a token a tenant's. */
export const tenantTemplate = "builtin/tenant";

/** Sessions have no names, so the API checks the tenant of each session. */
export function tenantRules(tenant: string): readonly Rule[] {
  const rule = (resource: Resource, name: string, access: Access = "write"): Rule => ({
    resource,
    match: "prefix",
    name,
    access,
  });
  return [
    rule("key", `${tenant}/`),
    rule("service", `${tenant}-`),
    rule("query", `${tenant}-`),
    rule("event", `${tenant}-`),
    rule("session", ""),
    rule("node", "", "read"),
  ];
}

export function ownerOf(resource: Resource, name: string, tenants: TenantNames): string | undefined {
  if (!isOwnable(resource)) return undefined;
  return resource === "key" ? tenantOfKey(name, tenants) : tenantOfName(name, tenants);
}

export const narrowedAdvice =
  "the token is read-only, or a policy restricts it; use another token of the tenant";

/** Names what would work, and never a token of the operator. */
export function tenantAdvice(tenant: string, resource: Resource, name: string, required: Access): string {
  const isOfTenant = (rule: Rule) =>
    rule.resource === resource && name.startsWith(rule.name) && contains(rule.access, required);
  if (name !== "" && resource !== "node" && tenantRules(tenant).some(isOfTenant)) return narrowedAdvice;
  if (resource === "session") return `tenant ${tenant} uses only the sessions that its tokens have created`;
  if (!isOwnable(resource))
    return `tenant ${tenant} leaves this to the operator; \`heddle tenant show ${shellWord(tenant)}\` shows its own state`;
  const [prefix, example] =
    resource === "key" ? [`${tenant}/`, `${tenant}/${name}`] : [`${tenant}-`, nameInTenant(tenant, name)];
  const suchAs = name === "" || name.startsWith(prefix) ? "" : `, such as ${JSON.stringify(example)}`;
  return `tenant ${tenant} uses names that begin with "${prefix}"${suchAs}`;
}

/** Whether the names of this resource belong to a tenant or to the operator. */
export function isOwnable(resource: Resource): boolean {
  return resource === "key" || resource === "service" || resource === "query" || resource === "event";
}

/** The ACL rules of a tenant's token, and the advice in its refusals. */

import { nameInTenant, type TenantNames, tenantOfKey, tenantOfName } from "../../base/tenancy/index.ts";
import { shellWord } from "../../base/text/index.ts";
import type { Access, Resource, Rule } from "./rule.ts";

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

/** Further policies of a tenant's token can share the operator's names with it, and nothing else. */
export function isSharable({ resource }: Rule): boolean {
  return isOwnable(resource);
}

export function ownerOf(resource: Resource, name: string, tenants: TenantNames): string | undefined {
  if (!isOwnable(resource)) return undefined;
  return resource === "key" ? tenantOfKey(name, tenants) : tenantOfName(name, tenants);
}

/** Names what would work, and never a stronger token. */
export function tenantAdvice(tenant: string, resource: Resource, name: string): string {
  if (resource === "session") return `tenant ${tenant} uses only the sessions that its tokens have created`;
  if (!isOwnable(resource))
    return `tenant ${tenant} leaves this to the operator; \`heddle tenant show ${shellWord(tenant)}\` shows its own state`;
  const [prefix, example] =
    resource === "key" ? [`${tenant}/`, `${tenant}/${name}`] : [`${tenant}-`, nameInTenant(tenant, name)];
  const suchAs = name === "" || name.startsWith(prefix) ? "" : `, such as ${JSON.stringify(example)}`;
  return `tenant ${tenant} uses names that begin with "${prefix}"${suchAs}`;
}

function isOwnable(resource: Resource): boolean {
  return resource === "key" || resource === "service" || resource === "query" || resource === "event";
}

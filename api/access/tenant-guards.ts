/**
 * The checks of a tenant's writes that rules cannot express: entries without a name, and quotas. A quota is compared with
 * the registry's memory, so callers check and write within `withinQuotas`.
 */
import { FabricError } from "../../base/errors/index.ts";
import { assertQuota, tenantOfName } from "../../base/tenancy/index.ts";
import {
  catalogNodeName,
  type QueryEntry,
  type RegistryReads,
  type RegistryWrites,
  type Rights,
} from "../../registry/index.ts";
import { isNamed, seesCheck } from "./guarded-reads.ts";

type SessionSpec = Parameters<RegistryWrites["createSession"]>[0];

/** Returns the session with its tenant. @throws TENANT_QUOTA, REGISTRY_SESSION_INVALID */
export function sessionOfTenant(spec: SessionSpec, registry: RegistryReads, rights: Rights): SessionSpec {
  const node = catalogNodeName(registry, spec.node);
  for (const id of [...spec.nodeChecks, ...spec.serviceChecks]) {
    const check = registry.checkOfNode(node, id);
    if (check && (rights.hides("service", check.serviceName) || (rights.tenant && !seesCheck(rights, check))))
      throw new FabricError("REGISTRY_SESSION_INVALID", `Missing check '${id}' registration`);
  }
  const tenant = registry.acl.tenants.get(rights.tenant ?? "");
  if (!tenant) return spec;
  const own = registry.sessions().filter((session) => session.tenant === tenant.name);
  assertQuota("create session", tenant, "sessions", own.length + 1);
  return { ...spec, tenant: tenant.name };
}

/**
 * A query without a name has no owner. A tenant could fill the table with them, also by leaving its token out.
 * @throws REGISTRY_PERMISSION_DENIED, TENANT_QUOTA
 */
export function assertQueryOfTenant(
  query: Pick<QueryEntry, "name" | "template">,
  isNew: boolean,
  registry: RegistryReads,
  rights: Rights,
): void {
  if (rights.isConfined && !isNamed(query)) throw rights.denied("query", "", "write");
  const { tenants } = registry.acl;
  const tenant = tenants.get(rights.tenant ?? "");
  if (!tenant || !isNew) return;
  const own = registry.queries().filter(({ name }) => tenantOfName(name, tenants) === tenant.name);
  assertQuota(`create query ${JSON.stringify(query.name)}`, tenant, "queries", own.length + 1);
}

/** All histories share one limit of bytes, within which a busy prefix displaces the others. @throws REGISTRY_PERMISSION_DENIED */
export function assertMayKeepHistory(rights: Rights): void {
  if (rights.tenant !== undefined) throw rights.denied("operator", "", "write");
}

/**
 * This node's agent in a fabric with tenants, for one token. It stands between guarded-agent.ts and the agent.
 *
 * - Hidden services and checks are absent. A tenant's new IDs have its prefix, so they meet none of those.
 * - A service at an address of a tenant belongs to that tenant, whichever token registers it. A plain name gets the prefix.
 *   Nomad registers again until it reads back what it sent, so a token that may write the service reads the plain name here.
 * - The checks of a tenant's service reach only its pools, and run no program.
 */
import { isIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { Tenancy } from "../../base/tenancy/index.ts";
import {
  assertCheckTarget,
  assertServiceOfTenant,
  type CheckDefinition,
  type CheckRecord,
  canonicalNodeName,
  checkRefusal,
  defaultAgentLimits,
  hostOfUrl,
  markOfTenant,
  planService,
  poolFix,
  type Rights,
  type ServiceRecord,
  serviceInTenant,
  serviceMaintenancePrefix,
  tenantAt,
  tenantMeta,
  withoutTenantMeta,
} from "../../registry/index.ts";
import type { AgentBackend } from "../agent/agent-backend.ts";
import { assertIdOfTenant, isAbsentFor } from "./tenant-ids.ts";

export function tenantAgent(
  agent: AgentBackend,
  node: string,
  rights: Rights,
  tenancy: Tenancy,
): AgentBackend {
  const isAbsent = (name: string) => isAbsentFor(rights, name);
  const service = (id: string) => agent.services().find((each) => each.id === id);
  const check = (id: string) => agent.checks().find((each) => each.id === id);
  const shownName = ({ name, meta }: ServiceRecord) => {
    const plain = meta[tenantMeta.plainName];
    return plain && !rights.isConfined && rights.allows("service", name, "write") ? plain : name;
  };
  const assertCheckId = (id: string, serviceId: string) => {
    // The ID of a service that another program has registered for the tenant need not have the prefix.
    if (id !== serviceMaintenancePrefix + serviceId || check(id))
      assertIdOfTenant(rights, tenancy, id, check(id)?.serviceName);
  };
  const assertPresent = (kind: "SERVICE" | "CHECK", id: string, name: string | undefined) => {
    if (name !== undefined && isAbsent(name))
      throw new FabricError(`REGISTRY_${kind}_NOT_FOUND`, `find ${JSON.stringify(id)}: no such entry`);
  };

  const confined = (definition: CheckDefinition, id: string, tenant: string): CheckDefinition => {
    const { probe } = definition;
    if (probe.kind === "alias") {
      const isLocal = canonicalNodeName(probe.node ?? node) === canonicalNodeName(node);
      if (isLocal && tenancy.ofId(probe.service ?? "") === tenant) return definition;
      const fix = `omit AliasNode, and set AliasService to an ID that begins with "${tenant}-"`;
      throw checkRefusal(id, "a tenant's alias follows only its own services on this node", fix);
    }
    if (!("intervalMs" in probe)) return definition;
    if (probe.kind !== "http" && !("host" in probe))
      throw checkRefusal(id, "a tenant's check runs no program", "use a check of HTTP, TCP, gRPC or TTL");
    const host = probe.kind === "http" ? hostOfUrl(probe.url) : probe.host;
    // The addresses of a name are compared at each connection.
    if (isIp(host) || host === "localhost") assertCheckTarget(id, host, tenant, tenancy);
    const allowed = { targets: [], ranges: tenancy.poolsOf(tenant), fix: poolFix(tenant, tenancy) };
    return { ...definition, allowed };
  };

  return {
    ...agent,
    services: () =>
      agent.services().flatMap((each) => {
        if (isAbsent(each.name)) return [];
        return tenantMeta.record in each.meta
          ? { ...each, name: shownName(each), meta: withoutTenantMeta(each.meta) }
          : each;
      }),
    checks() {
      const names = new Map(agent.services().map((each) => [each.id, shownName(each)]));
      return agent
        .checks()
        .filter(({ serviceName }) => !isAbsent(serviceName))
        .map(
          (each): CheckRecord => ({ ...each, serviceName: names.get(each.serviceId) ?? each.serviceName }),
        );
    },
    async registerService(sent, options) {
      const { name, id = name, checks = [] } = sent;
      const given = { ...sent, id, meta: withoutTenantMeta(sent.meta) };
      const ids = planService(node, given, defaultAgentLimits).checks.map(({ record }) => record.id);
      assertIdOfTenant(rights, tenancy, id, service(id)?.name);
      for (const checkId of ids) assertCheckId(checkId, id);
      const tenant = rights.tenant ?? tenancy.ofName(name) ?? tenantAt(given, tenancy);
      if (tenant === undefined) return agent.registerService(given, options);
      const record = tenancy.tenants.get(tenant);
      if (!record || !rights.seesTenant(tenant)) throw rights.denied("service", name, "write");
      const isPlain = rights.tenant === undefined && tenancy.ofName(name) === undefined;
      const definition = isPlain ? serviceInTenant(given, tenant) : given;
      assertServiceOfTenant(definition, tenant, tenancy);
      rights.assert("service", definition.name, "write");
      const marks = {
        [tenantMeta.record]: markOfTenant(record),
        ...(isPlain && { [tenantMeta.plainName]: name }),
      };
      return agent.registerService(
        {
          ...definition,
          meta: { ...definition.meta, ...marks },
          checks: checks.map((each, at) => confined(each, ids[at] ?? "", tenant)),
        },
        options,
      );
    },
    async deregisterService(id) {
      assertPresent("SERVICE", id, service(id)?.name);
      return agent.deregisterService(id);
    },
    async registerCheck(definition, serviceId) {
      const id = definition.id || definition.name || "";
      assertCheckId(id, serviceId);
      const tenant = rights.tenant ?? tenancy.ofName(service(serviceId)?.name ?? "");
      return agent.registerCheck(
        tenant === undefined ? definition : confined(definition, id, tenant),
        serviceId,
      );
    },
    async deregisterCheck(id) {
      assertPresent("CHECK", id, check(id)?.serviceName);
      return agent.deregisterCheck(id);
    },
    async setCheck(id, status, output) {
      assertPresent("CHECK", id, check(id)?.serviceName);
      return agent.setCheck(id, status, output);
    },
  };
}

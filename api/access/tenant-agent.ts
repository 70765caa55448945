/**
 * This node's agent in a fabric with tenants, for one token. It stands between guarded-agent.ts and the agent.
 *
 * - Hidden services and checks are absent. A tenant's new IDs have its prefix, so they meet none of those.
 * - A service at an address of a tenant belongs to that tenant, whichever token registers it. A plain name gets the prefix.
 *   Nomad registers again until it reads back what it sent, so a token that may write the service reads the plain name here.
 * - So does a service at the node's address that leads to a tenant's container. It and its checks get the container's address
 *   and port, and such a token reads those that it sent.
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
  nomadIdPrefix,
  planService,
  poolFix,
  type Rights,
  type ServiceDefinition,
  type ServiceRecord,
  sentAddressOf,
  serviceInTenant,
  serviceMaintenancePrefix,
  tenantAt,
  tenantMeta,
  withoutTenantMeta,
} from "../../registry/index.ts";
import type { AgentBackend } from "../agent/agent-backend.ts";
import { withTarget } from "./check-targets.ts";
import { assertIdOfTenant, isAbsentFor } from "./tenant-ids.ts";

export interface ContainerTarget {
  readonly tenant: string;
  readonly address: string;
  readonly port: number;
}

/** The containers of tenants on this node. */
export interface ServiceContainers {
  /** Returns the tenant of the Nomad allocation that a service's ID names. */
  ownerOf(serviceId: string): string | undefined;
  /** Returns the tenant's container to which an address of the node leads, for a service or one of its checks. */
  behind(serviceId: string, address: string, port: number): ContainerTarget | undefined;
  /** Records whether a service was refused, so that its tenant can read the reason. The default is the allocation's tenant. */
  noteOutcome(serviceId: string, refusal?: unknown, tenant?: string): void;
}

export function tenantAgent(
  agent: AgentBackend,
  node: string,
  rights: Rights,
  tenancy: Tenancy,
  loadContainers?: () => Promise<ServiceContainers>,
): AgentBackend {
  const isAbsent = (name: string) => isAbsentFor(rights, name);
  const service = (id: string) => agent.service(id);
  const check = (id: string) => agent.check(id);
  const readsAsSent = (name: string) => !rights.isConfined && rights.allows("service", name, "write");
  const shownName = ({ name, meta }: ServiceRecord) => {
    const plain = meta[tenantMeta.plainName];
    return plain && readsAsSent(name) ? plain : name;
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

  const confined = (
    definition: CheckDefinition,
    id: string,
    tenant: string,
    behind: (host: string, port: number) => ContainerTarget | undefined,
  ): CheckDefinition => {
    const probe = withTarget(definition.probe, (host, port) => {
      const target = behind(host, port);
      return target?.tenant === tenant ? target : undefined;
    });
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
    return { ...definition, probe, allowed };
  };

  /**
   * The login of a Nomad service in a tenant's namespace also gets the exact name with the prefix (login/bindings.ts). That is
   * the only sign of a tenant's job outside of its networks, which must not join the service of another owner.
   */
  const tenantOfJob = (id: string, name: string, containers?: ServiceContainers) => {
    const tenants = (id.startsWith(nomadIdPrefix) ? rights.rules : [])
      .filter(
        ({ resource, match, access }) => resource === "service" && match === "exact" && access === "write",
      )
      .map((rule) => [tenancy.ofName(rule.name), rule.name.toLowerCase()])
      .filter(([tenant, full]) => tenant !== undefined && full === `${tenant}-${name.toLowerCase()}`)
      .map(([tenant]) => tenant);
    // A token that the operator has given to Nomad may have that name in several tenants.
    return tenants.find((tenant) => tenant === containers?.ownerOf(id)) ?? tenants[0];
  };

  /** Returns the definition as the agent stores it. */
  const placed = (given: ServiceDefinition & { readonly id: string }, containers?: ServiceContainers) => {
    const { name, id, address = "", port = 0, ports = [], checks = [] } = given;
    const ids = planService(node, given, defaultAgentLimits).checks.map(({ record }) => record.id);
    const previous = service(id);
    assertIdOfTenant(rights, tenancy, id, previous?.name);
    for (const checkId of ids) assertCheckId(checkId, id);
    const behind = (host: string, at: number) => containers?.behind(id, host, at);
    const target = [port, ...ports.map((each) => each.port)]
      .map((each) => behind(address, each))
      .find(Boolean);
    // A repeated registration keeps its tenant, although the container may be gone and its port may have another owner.
    const before = previous && sentAddressOf(previous);
    const kept = before?.address === address && before.port === port ? previous?.name : undefined;
    const ofJob = tenantOfJob(id, name, containers);
    const tenant =
      rights.tenant ??
      ofJob ??
      containers?.ownerOf(id) ??
      tenancy.ofName(kept ?? name) ??
      tenantAt(given, tenancy) ??
      target?.tenant;
    if (tenant === undefined) return given;
    const record = tenancy.tenants.get(tenant);
    if (!record || !rights.seesTenant(tenant)) throw rights.denied("service", name, "write");
    const isPlain = rights.tenant === undefined && tenancy.ofName(name) === undefined;
    const isMoved = target?.tenant === tenant && ports.length === 0;
    const definition = {
      ...(isPlain ? serviceInTenant(given, tenant) : given),
      ...(isMoved && { address: target.address, port: target.port }),
    };
    const isOutside = tenancy.ofAddress(definition.address) !== tenant && containers?.ownerOf(id) !== tenant;
    if (ofJob === tenant && isOutside)
      throw new FabricError(
        "TENANT_BOUNDARY",
        `register service ${JSON.stringify(name)}: its job belongs to tenant ${tenant}, and runs outside of that tenant's networks`,
        {
          fix: `give its group a network block with mode = "cni/${tenancy.networksOf(tenant)[0]?.name ?? tenant}"`,
        },
      );
    assertServiceOfTenant(definition, tenant, tenancy);
    if (isPlain && !rights.allows("service", definition.name, "write"))
      throw new FabricError(
        "REGISTRY_PERMISSION_DENIED",
        `Permission denied: service ${JSON.stringify(name)} runs in tenant ${tenant}, and the token lacks permission 'service:write' on ${JSON.stringify(definition.name)}`,
        { fix: `name the service ${JSON.stringify(definition.name)}` },
      );
    rights.assert("service", definition.name, "write");
    const marks = {
      [tenantMeta.record]: markOfTenant(record),
      ...(isPlain && { [tenantMeta.plainName]: name }),
      ...(isMoved && { [tenantMeta.sentAddress]: `${port} ${address}` }),
    };
    return {
      ...definition,
      meta: { ...definition.meta, ...marks },
      checks: checks.map((each, at) => confined(each, ids[at] ?? "", tenant, behind)),
    };
  };

  const shownService = (each: ServiceRecord | undefined): ServiceRecord[] => {
    if (!each || isAbsent(each.name)) return [];
    if (!(tenantMeta.record in each.meta)) return [each];
    const sent = readsAsSent(each.name) && sentAddressOf(each);
    return [{ ...each, ...sent, name: shownName(each), meta: withoutTenantMeta(each.meta) }];
  };
  const shownCheck = (each: CheckRecord | undefined): CheckRecord[] => {
    if (!each || isAbsent(each.serviceName)) return [];
    const owner = service(each.serviceId);
    return [owner ? { ...each, serviceName: shownName(owner) } : each];
  };

  return {
    ...agent,
    services: () => agent.services().flatMap(shownService),
    service: (id) => shownService(service(id))[0],
    checks: () => agent.checks().flatMap(shownCheck),
    check: (id) => shownCheck(check(id))[0],
    checksOf: (serviceId) => agent.checksOf(serviceId).flatMap(shownCheck),
    async registerService(sent, options) {
      const { name, id = name } = sent;
      const containers = await loadContainers?.();
      // Any other client could write into the problems of a tenant by naming its allocation.
      const note = (refusal?: unknown) =>
        rights.isConfined || containers?.noteOutcome(id, refusal, tenantOfJob(id, name, containers));
      try {
        await agent.registerService(
          placed({ ...sent, id, meta: withoutTenantMeta(sent.meta) }, containers),
          options,
        );
        note();
      } catch (error) {
        note(error);
        throw error;
      }
    },
    async deregisterService(id) {
      assertPresent("SERVICE", id, service(id)?.name);
      return agent.deregisterService(id);
    },
    async registerCheck(definition, serviceId) {
      const containers = await loadContainers?.();
      const id = definition.id || definition.name || "";
      assertCheckId(id, serviceId);
      const tenant = rights.tenant ?? tenancy.ofName(service(serviceId)?.name ?? "");
      if (tenant === undefined) return agent.registerCheck(definition, serviceId);
      const behind = (host: string, port: number) => containers?.behind(serviceId, host, port);
      return agent.registerCheck(confined(definition, id, tenant, behind), serviceId);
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

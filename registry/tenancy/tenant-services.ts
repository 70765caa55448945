/**
 * The rules for the services of tenants, which agents and servers both apply. Pure.
 *
 * An instance has a tenant's prefix exactly if its addresses lie in that tenant's pools, and it names no service outside of
 * the tenant. A refusal names nothing of another tenant.
 */
import { FabricError } from "../../base/errors/index.ts";
import { nameInTenant, type Tenancy, type TenantRecord } from "../../base/tenancy/index.ts";
import { someOf } from "../../base/text/index.ts";
import type { ServiceDefinition } from "../agent/definition.ts";
import type { CheckRecord } from "../model.ts";
import { failoverMeta, withFailoverServices } from "../query/failover-policy.ts";

type Service = Pick<ServiceDefinition, "name" | "address" | "taggedAddresses" | "meta" | "proxy">;

/** Metadata that an agent adds to what its API registers for a tenant. */
export const tenantMeta = {
  /** Tells the tenant from a later one of the same name, so that the registration ends with it. */
  record: "heddle-tenant-record",
  /** The name that the client has sent, if that had no prefix. */
  plainName: "heddle-plain-name",
  /** `PORT ADDRESS` as the client has sent them, if they were those of the node. */
  sentAddress: "heddle-sent-address",
} as const;

export function withoutTenantMeta(meta: Service["meta"] = {}): NonNullable<Service["meta"]> {
  const own = Object.values<string>(tenantMeta);
  return Object.fromEntries(Object.entries(meta).filter(([key]) => !own.includes(key)));
}

/** Begins the ID of each service that Nomad registers for a job. */
export const nomadIdPrefix = "_nomad-task-";

export function sentAddressOf({ meta }: Service): { address: string; port: number } | undefined {
  const [port, address = ""] = meta?.[tenantMeta.sentAddress]?.split(" ") ?? [];
  return port && meta?.[tenantMeta.record] ? { address, port: Number(port) } : undefined;
}

export function markOfTenant({ name, createdAtMs }: TenantRecord): string {
  return `${name} ${createdAtMs}`;
}

/** Whether the API registered the service for a tenant that was removed since. A damaged record has no time. */
export function isOrphaned({ meta, address }: Service, tenancy: Tenancy): boolean {
  const [, name, createdAt] = /^(\w+) (\d+)$/.exec(meta?.[tenantMeta.record] ?? "") ?? [];
  if (name === undefined) return false;
  const createdAtMs = tenancy.tenants.get(name)?.createdAtMs;
  // A network that is older than its tenant's record was adopted after a restore, with its services.
  const network = tenancy.networksOf(name).find((each) => each.name === tenancy.networkAt(address));
  if (network?.createdAtMs !== undefined && network.createdAtMs < (createdAtMs ?? 0)) return false;
  return createdAtMs !== 0 && createdAtMs !== Number(createdAt) && (createdAt !== "0" || !createdAtMs);
}

/** Gives the prefix to the name, and to the services that the definition names. */
export function serviceInTenant<T extends Service>(service: T, tenant: string): T {
  const within = (name: string) => nameInTenant(tenant, name);
  const { name, meta, proxy } = service;
  const failover = meta?.[failoverMeta];
  const destination = proxy?.["DestinationServiceName"];
  return {
    ...service,
    name: within(name),
    ...(failover && { meta: { ...meta, [failoverMeta]: withFailoverServices(failover, within) } }),
    ...(typeof destination === "string" &&
      destination !== "" && { proxy: { ...proxy, DestinationServiceName: within(destination) } }),
  };
}

/** Returns the tenant in whose pools the instance has an address. */
export function tenantAt(service: Service, tenancy: Tenancy): string | undefined {
  return addressesOf(service)
    .map((address) => tenancy.ofAddress(address))
    .find(Boolean);
}

/** Checks any service that an agent has, whoever owns it. @throws TENANT_BOUNDARY */
export function assertPlacement(service: Service, tenancy: Tenancy): void {
  if (isOrphaned(service, tenancy))
    throw refusal(service, "its tenant was removed", "deregister it, or register it again");
  const tenant = tenancy.ofName(service.name) ?? tenantAt(service, tenancy);
  if (tenant !== undefined) assertServiceOfTenant(service, tenant, tenancy);
}

/** @throws TENANT_BOUNDARY */
export function assertServiceOfTenant(service: Service, tenant: string, tenancy: Tenancy): void {
  const within = serviceInTenant(service, tenant);
  for (const [field, read] of [
    ["name", ({ name }: Service) => name],
    [failoverMeta, ({ meta }: Service) => meta?.[failoverMeta]],
    ["DestinationServiceName", ({ proxy }: Service) => proxy?.["DestinationServiceName"]],
  ] as const)
    if (read(within) !== read(service))
      throw refusal(
        service,
        `tenant ${tenant} uses names that begin with "${tenant}-"`,
        `set its ${field} to ${quoted(String(read(within)))}`,
      );
  const outside = addressesOf(service).find((address) => tenancy.ofAddress(address) !== tenant);
  if (outside === undefined) return;
  const what = outside === "" ? "the node's address" : quoted(outside);
  throw refusal(service, `${what} is outside of the networks of tenant ${tenant}`, poolFix(tenant, tenancy));
}

/** Checks the targets of a check that an external program runs, such as consul-esm. @throws TENANT_BOUNDARY */
export function assertExternalCheck(
  { id, externalProbe = {} }: CheckRecord,
  tenant: string,
  tenancy: Tenancy,
): void {
  for (const field of ["ScriptArgs", "DockerContainerID", "OSService", "AliasNode", "AliasService"])
    if (field in externalProbe) throw checkRefusal(id, `a tenant's check cannot have ${field}`, "remove it");
  for (const field of ["HTTP", "TCP", "UDP", "GRPC", "H2PING"]) {
    const target = externalProbe[field];
    if (target !== undefined)
      assertCheckTarget(id, hostOfUrl(field === "HTTP" ? `${target}` : `tcp://${target}`), tenant, tenancy);
  }
  // Heddle cannot limit where that program follows a redirect to.
  if ("HTTP" in externalProbe && !externalProbe["DisableRedirects"])
    throw checkRefusal(id, "a redirect could leave the tenant's networks", "set DisableRedirects");
}

/** @throws TENANT_BOUNDARY */
export function assertCheckTarget(id: string, host: string, tenant: string, tenancy: Tenancy): void {
  if (tenancy.ofAddress(host) === tenant) return;
  const why = `${quoted(host)} is outside of the networks of tenant ${tenant}`;
  throw checkRefusal(id, why, poolFix(tenant, tenancy));
}

export function checkRefusal(id: string, why: string, fix: string): FabricError {
  return new FabricError("TENANT_BOUNDARY", `register check ${quoted(id)}: ${why}`, { fix });
}

export function poolFix(tenant: string, tenancy: Tenancy): string {
  const pools = tenancy.poolsOf(tenant);
  return pools.length > 0 ? `use an address in ${someOf(pools)}` : "ask the operator for a network";
}

export function hostOfUrl(url: string): string {
  return URL.parse(url)?.hostname.replace(/^\[(.*)\]$/, "$1") ?? "";
}

function addressesOf({ address = "", taggedAddresses = {} }: Service): readonly string[] {
  return [address, ...Object.values(taggedAddresses).map((tagged) => tagged.address)];
}

function refusal({ name }: Service, why: string, fix: string): FabricError {
  return new FabricError("TENANT_BOUNDARY", `register service ${quoted(name)}: ${why}`, { fix });
}

function quoted(text: string): string {
  return JSON.stringify(text.slice(0, 100));
}

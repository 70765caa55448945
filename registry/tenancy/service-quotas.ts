/**
 * Counts the instances of one request against the quotas of their tenants, in the whole fabric. Only an increase is
 * refused, so a lowered quota removes nothing. The count is that of the registry's memory, so callers count and write
 * within `withinQuotas`.
 *
 * Cost: one pass over a tenant's instances, in a request that adds one.
 */
import { FabricError } from "../../base/errors/index.ts";
import { assertQuota, tenantShare } from "../../base/tenancy/index.ts";
import { defaultAgentLimits } from "../agent/definition.ts";
import type { CheckRecord, ServiceRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { offsetsIn, serviceAddressesMax } from "../service-addresses/address-plan.ts";
import { asksForAddress, asksForPublicAddress } from "../service-addresses/balanced-service.ts";
import { assertExternalCheck, assertServiceOfTenant } from "./tenant-services.ts";
import { assertOwnRoutes } from "./traefik-tags.ts";

type Place = Pick<ServiceRecord, "node" | "id">;
type Instances = Map<string, ServiceRecord>;

const keyOf = ({ node, id }: Place) => `${node.toLowerCase()}/${id}`;

export class ServiceQuotas {
  readonly #registry: RegistryReads;
  readonly #removed: ReadonlySet<string>;
  readonly #byTenant = new Map<string, Instances>();

  /** @param removed the instances that the same request removes */
  constructor(registry: RegistryReads, removed: readonly Place[] = []) {
    this.#registry = registry;
    this.#removed = new Set(removed.map(keyOf));
  }

  /** A refused instance is not counted. @throws TENANT_QUOTA, TENANT_BOUNDARY for its tags for Traefik */
  take(service: ServiceRecord): void {
    const { tenancy } = this.#registry;
    const tenant = tenancy.tenants.get(tenancy.ofName(service.name) ?? "");
    assertOwnRoutes(this.#registry, tenant, service);
    if (!tenant) return;
    const key = keyOf(service);
    const stored = this.#removed.has(key)
      ? undefined
      : this.#registry.serviceOfNode(service.node, service.id);
    const adds = (asks: typeof asksForAddress) =>
      asks(service) && !(stored?.name === service.name && asks(stored));
    if (stored?.name === service.name && !adds(asksForAddress) && !adds(asksForPublicAddress)) return;
    const instances = this.#instancesOf(tenant.name);
    /** Returns the number of asking services afterwards, or 0 if it does not grow. */
    const grownTo = (asks: typeof asksForAddress) => {
      if (!adds(asks)) return 0;
      const all = [...instances].filter(([, each]) => asks(each));
      const namesOf = (some: typeof all) => new Set(some.map(([, { name }]) => name.toLowerCase()));
      const { size } = namesOf(all.filter(([other]) => other !== key)).add(service.name.toLowerCase());
      return size > namesOf(all).size ? size : 0;
    };
    const action = `register service ${JSON.stringify(service.name)}`;
    if (!instances.has(key)) assertQuota(action, tenant, "services", instances.size + 1);
    assertQuota(action, tenant, "publicAddresses", grownTo(asksForPublicAddress));
    const max = serviceAddressShare(this.#registry);
    if (grownTo(asksForAddress) > max)
      throw new FabricError(
        "TENANT_QUOTA",
        `${action}: tenant ${tenant.name} would exceed its share of ${max} service addresses`,
        { fix: "remove heddle-virtual from other services", details: { tenant: tenant.name, max } },
      );
    instances.set(key, service);
  }

  #instancesOf(tenant: string): Instances {
    const registry = this.#registry;
    const known = this.#byTenant.get(tenant);
    if (known) return known;
    const instances: Instances = new Map(instancesOf(tenant, registry).map((each) => [keyOf(each), each]));
    for (const key of this.#removed) instances.delete(key);
    this.#byTenant.set(tenant, instances);
    return instances;
  }
}

export function instancesOf(tenant: string, registry: RegistryReads): ServiceRecord[] {
  const names = [...registry.serviceNames().keys()].filter(
    (name) => registry.tenancy.ofName(name) === tenant,
  );
  return names.flatMap((name) => registry.service(name).map(({ service }) => service));
}

/** Returns the number of service addresses that one tenant may have. */
export function serviceAddressShare({ serviceRanges }: RegistryReads): number {
  return Math.ceil(tenantShare * Math.min(serviceAddressesMax, offsetsIn(serviceRanges) || Infinity));
}

/**
 * Checks all that one request of a tenant writes to the catalog: names, addresses, targets of checks, and quotas.
 * @throws TENANT_BOUNDARY, TENANT_QUOTA
 */
export function assertTenantRegistrations(
  registry: RegistryReads,
  tenant: string,
  change: {
    readonly services: readonly ServiceRecord[];
    readonly checks?: readonly CheckRecord[];
    readonly removed?: readonly Place[];
  },
): void {
  const quotas = new ServiceQuotas(registry, change.removed);
  for (const check of change.checks ?? []) assertExternalCheck(check, tenant, registry.tenancy);
  for (const [, own] of Map.groupBy(change.checks ?? [], ({ node, serviceId }) =>
    keyOf({ node, id: serviceId }),
  ))
    assertRoomForChecks(registry, own);
  for (const service of change.services) {
    assertServiceOfTenant(service, tenant, registry.tenancy);
    quotas.take(service);
  }
}

/** The catalog itself takes any number of checks, by which a tenant could fill the store within its quota of instances. */
function assertRoomForChecks(registry: RegistryReads, ofOneInstance: readonly CheckRecord[]): void {
  const { node = "", serviceId = "" } = ofOneInstance[0] ?? {};
  const stored = registry.checksOfNode(node, serviceId);
  const { size } = new Set([...stored, ...ofOneInstance].map(({ id }) => id));
  const max = defaultAgentLimits.checksPerServiceMax;
  if (size <= Math.max(max, stored.length)) return;
  throw new FabricError(
    "TENANT_QUOTA",
    `add a check to service ${JSON.stringify(serviceId)}: an instance of a tenant has at most ${max} checks`,
    { fix: "deregister unused ones" },
  );
}

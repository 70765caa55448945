/**
 * Keeps the quotas of tenants exact at one server. A request compares a quota with the present use and then waits for the
 * store, so it cannot see the other requests in progress. Each one therefore holds the most that it can add until the registry
 * has its write. Requests overlap while all of them fit, and run one at a time near a quota, where their own check is exact.
 * Nothing is refused here for a quota. Loaded with the first write of a fabric that has tenants.
 *
 * Always holds: limits are taken in one order, with the bytes of keys last. So a task may write keys, but must not take another limit.
 *
 * The quota of sets is exact under their lock, and that of published ports belongs to a node.
 */
import { Quota } from "../../base/queue/index.ts";
import { type QuotaName, quotaOf, tenantOfKey } from "../../base/tenancy/index.ts";
import { storedBytes } from "../kv/kv-index.ts";
import type { ServiceRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { asksForAddress, asksForPublicAddress } from "../service-addresses/balanced-service.ts";
import { writeQueue } from "../write-queue.ts";
import type { Growth } from "./growth.ts";
import { instancesOf, serviceAddressShare } from "./service-quotas.ts";

interface Limit {
  /** Returns what the request can add, by tenant. An entry that exists counts too, because another request may remove it meanwhile. */
  amounts(
    growth: Growth,
    registry: RegistryReads,
  ): Iterable<readonly [tenant: string | undefined, amount: number]>;
  /** Absent if the registry's memory cannot tell. The tenant's requests then run one at a time. */
  readonly room?: {
    used(tenant: string, registry: RegistryReads): number;
    max(tenant: string, registry: RegistryReads): number;
  };
}

/** A tenant that was removed meanwhile has no room. */
const maxOf = (quota: QuotaName) => (tenant: string, registry: RegistryReads) => {
  const record = registry.acl.tenants.get(tenant);
  return record ? quotaOf(record, quota) : 0;
};

function ofServices(
  count: (services: readonly ServiceRecord[]) => number,
  max: ReturnType<typeof maxOf>,
): Limit {
  return {
    amounts: ({ services = [] }, { tenancy }) =>
      [...Map.groupBy(services, ({ name }) => tenancy.ofName(name))].map(([owner, own]) => [
        owner,
        count(own),
      ]),
    room: { used: (tenant, registry) => count(instancesOf(tenant, registry)), max },
  };
}

const askingNames = (asks: typeof asksForAddress) => (services: readonly ServiceRecord[]) =>
  new Set(services.filter(asks).map(({ name }) => name.toLowerCase())).size;

/** In the order in which a request takes them. Those that wait for nodes come first, so that nothing else is held meanwhile. */
const limits = {
  peers: { amounts: ({ tenant, peers = 0 }) => [[tenant, peers]] },
  policies: { amounts: ({ tenant, policies = 0 }) => [[tenant, policies]] },
  checksPerInstance: {
    amounts: ({ tenant, checks = [] }, registry) => [
      [tenant, checks.filter(({ node, id }) => !registry.checkOfNode(node, id)).length],
    ],
  },
  sessions: {
    amounts: ({ tenant, sessions = 0 }) => [[tenant, sessions]],
    room: {
      used: (tenant, registry) => registry.sessions().filter((each) => each.tenant === tenant).length,
      max: maxOf("sessions"),
    },
  },
  queries: {
    amounts: ({ tenant, queries = 0 }) => [[tenant, queries]],
    room: {
      used: (tenant, registry) =>
        registry.queries().filter(({ name }) => registry.tenancy.ofName(name) === tenant).length,
      max: maxOf("queries"),
    },
  },
  publicAddresses: ofServices(askingNames(asksForPublicAddress), maxOf("publicAddresses")),
  serviceAddresses: ofServices(askingNames(asksForAddress), (_, registry) => serviceAddressShare(registry)),
  services: ofServices(({ length }) => length, maxOf("services")),
  keyBytes: {
    amounts: ({ keys = [] }, { acl }) =>
      [...Map.groupBy(keys, ({ key }) => tenantOfKey(key, acl.tenants))].map(([owner, own]) => [
        owner,
        own.reduce((sum, write) => sum + storedBytes(write), 0),
      ]),
    room: { used: (tenant, { kvUse }) => kvUse.bytesIn(tenant), max: maxOf("keyBytes") },
  },
} satisfies Record<string, Limit>;
const ordered: readonly (readonly [name: string, limit: Limit])[] = Object.entries(limits);

export class QuotaTurns {
  readonly #registry: RegistryReads;
  /** By limit and tenant, while a request holds it or waits for it. */
  readonly #held = new Map<string, { readonly quota: Quota; requests: number }>();

  constructor(registry: RegistryReads) {
    this.#registry = registry;
  }

  /** @throws REGISTRY_LIMIT if too many requests of the tenant wait, and what the task throws */
  run<T>(growth: Growth, task: () => Promise<T>): Promise<T> {
    let next = task;
    // The hold that is wrapped last is taken first.
    for (const [name, limit] of ordered.toReversed()) {
      const amounts = [...limit.amounts(growth, this.#registry)].filter(
        ([tenant, amount]) => tenant && amount > 0,
      );
      for (const [tenant = "", amount] of amounts.sort(([a = ""], [b = ""]) => (a < b ? 1 : -1))) {
        const inner = next;
        next = () => this.#hold(`${name} ${tenant}`, limit, tenant, amount, inner);
      }
    }
    return next();
  }

  async #hold<T>(
    key: string,
    { room }: Limit,
    tenant: string,
    amount: number,
    task: () => Promise<T>,
  ): Promise<T> {
    const registry = this.#registry;
    const held = this.#held.get(key) ?? {
      quota: new Quota(
        () => room?.max(tenant, registry) ?? 0,
        () => room?.used(tenant, registry) ?? 0,
        writeQueue(),
      ),
      requests: 0,
    };
    this.#held.set(key, held);
    held.requests++;
    try {
      return await held.quota.run(task, amount);
    } finally {
      if (--held.requests === 0) this.#held.delete(key);
    }
  }
}

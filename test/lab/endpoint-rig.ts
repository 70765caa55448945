/**
 * An endpoint service on the in-memory kernel and store, with sequential addresses from one pool. It tests
 * the order of steps and the state after a crash between them.
 */
import { cidrNth, type Ip, parseCidr, parseIp } from "../../base/addr/index.ts";
import { type Clock, systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { Reconciler } from "../../overlay/index.ts";
import {
  type AddressSource,
  type EndpointLimits,
  type EndpointLinks,
  type EndpointRef,
  EndpointService,
  type EndpointTenants,
  type Lease,
  type NetworkView,
} from "../../plugins/index.ts";
import { MemoryStore, type Store } from "../../store/index.ts";
import { MemoryKernel } from "../fakes/kernel/memory-kernel.ts";

export const rigPool = parseCidr("10.1.0.0/29");
export const rigNetns = "/run/netns/c1";

/** Allocates .1 to .6 of the pool, lowest first, without quarantine. */
export class CountingAddresses implements AddressSource {
  readonly #leases = new Map<string, Lease>();

  async allocate({
    network,
    owner,
    addresses = [],
  }: Parameters<AddressSource["allocate"]>[0]): Promise<Lease[]> {
    const existing = this.#leases.get(key(owner));
    if (existing) return [existing];
    this.assertCanAllocate(network);
    const taken = new Set(Iterator.from(this.#leases.values()).map(({ ip }) => ip));
    const [requested] = addresses;
    if (requested && taken.has(requested))
      throw new FabricError("IPAM_ADDRESS_IN_USE", `allocate ${requested}: it is in use`);
    const ip = requested ?? usable.find((each) => !taken.has(each)) ?? parseIp("0.0.0.0");
    const lease = { network, ip, pool: rigPool };
    this.#leases.set(key(owner), lease);
    return [lease];
  }

  async release(_network: string | undefined, owner: EndpointRef): Promise<Lease[]> {
    const lease = this.#leases.get(key(owner));
    this.#leases.delete(key(owner));
    return lease ? [lease] : [];
  }

  leasesOf(owner: EndpointRef): Lease[] {
    return [this.#leases.get(key(owner)) ?? []].flat();
  }

  leaseAt(ip: Ip): Lease | undefined {
    return Iterator.from(this.#leases.values()).find((lease) => lease.ip === ip);
  }

  assertCanAllocate(network: string): void {
    if (network !== "default" && network !== "web")
      throw new FabricError("IPAM_NETWORK_NOT_FOUND", `use network ${network}: there is none of that name`);
    if (this.#leases.size >= usable.length)
      throw new FabricError("IPAM_POOL_EXHAUSTED", `pool ${rigPool} is full: 6 of 6 in use`);
  }

  get size(): number {
    return this.#leases.size;
  }
}

export interface EndpointRig {
  readonly kernel: MemoryKernel;
  readonly store: Store;
  readonly addresses: CountingAddresses;
  readonly reconciler: Reconciler;
  readonly endpoints: EndpointService;
  readonly networks: { network(name: string): NetworkView | undefined };
}

export interface RigParts {
  readonly clock?: Clock;
  readonly limits?: Partial<EndpointLimits>;
  readonly bootId?: string;
  readonly netnsExists?: (path: string) => boolean;
  readonly tenants?: EndpointTenants;
  /** The parts of an earlier rig: the same node after a restart. */
  readonly node?: Pick<EndpointRig, "kernel" | "store" | "addresses">;
  /** Wraps the service's dependencies. */
  readonly wrap?: (parts: { addresses: AddressSource; links: EndpointLinks; store: Store }) => {
    addresses: AddressSource;
    links: EndpointLinks;
    store: Store;
  };
}

export async function endpointRig({
  clock = systemClock,
  limits = {},
  bootId = "first",
  netnsExists,
  tenants,
  node,
  wrap,
}: RigParts = {}): Promise<EndpointRig> {
  const kernel = node?.kernel ?? new MemoryKernel();
  if (!node) kernel.addNetns(rigNetns);
  const store = node?.store ?? new MemoryStore();
  const addresses = node?.addresses ?? new CountingAddresses();
  const journal = { load: async () => undefined, save: async () => undefined };
  const reconciler = new Reconciler({ kernel, journal, clock });
  const plain = { addresses, links: reconciler, store };
  const endpoints = await EndpointService.open({
    ...(wrap?.(plain) ?? plain),
    clock,
    mtu: () => 1450,
    limits,
    bootId,
    ...(tenants && { tenants }),
    ...(netnsExists && { netnsExists }),
  });
  const networks = {
    network: (name: string) =>
      name === "default" || name === "web" ? { pools: [{ cidr: rigPool }] } : undefined,
  };
  return { kernel, store, addresses, reconciler, endpoints, networks };
}

/** Returns all endpoint state: links other than loopback, leases and journal entries. */
export async function traces({ kernel, addresses, store, reconciler }: EndpointRig): Promise<string[]> {
  await reconciler.stop();
  const links = (await kernel.links()).filter(({ name }) => name !== "lo").map(({ name }) => `link ${name}`);
  const routes = (await kernel.routes({ protocol: 72 })).map(({ to }) => `route ${to}`);
  const entries = (await store.range("endpoint/")).items.map(({ key: name }) => `entry ${name}`);
  return [...links, ...routes, ...entries, ...(addresses.size > 0 ? [`${addresses.size} leases`] : [])];
}

const usable: readonly Ip[] = [1, 2, 3, 4, 5, 6].map((n) => cidrNth(rigPool, n));

function key({ containerId, ifname }: EndpointRef): string {
  return `${containerId}/${ifname}`;
}

/**
 * The records of the address plan: which node holds which addresses, and under which node lease.
 *
 * Invariants:
 * - (node, epoch) identifies one node lease for ever, because the epochs of a node only increase and are never
 *   reused.
 * - A claim is void as soon as no node lease of its (node, epoch) is stored.
 * - `serial` increases with every claim under the same key, so that a delayed release request cannot affect a
 *   later claim.
 */
import type { Cidr, Family, Ip } from "../../base/addr/index.ts";

/** A container interface: CNI's CNI_CONTAINERID and CNI_IFNAME, or Docker's sandbox or endpoint id. */
export interface LeaseOwner {
  readonly containerId: string;
  readonly ifname: string;
}

/** Owns a node's own addresses. No container has this id, because runtimes use neither slashes nor colons. */
export const nodeOwnerId = "heddle:node";

/** One node's claim to a block of a pool. Stored at `ipam/blocks/<network>/<cidr>`. */
export interface BlockClaim {
  readonly network: string;
  /** `createdAtMs` of the network: a block of a network deleted by force is void in its successor. */
  readonly networkCreatedAtMs: number;
  readonly pool: Cidr;
  readonly cidr: Cidr;
  readonly node: string;
  readonly epoch: number;
  readonly serial: number;
  /**
   * Addresses of the block that the node must not allocate: edges, gateway, excluded ones, static ones of
   * other nodes.
   */
  readonly reserved: readonly Ip[];
}

/** One node's claim to one address outside its blocks. Stored at `ipam/statics/<network>/<ip>`. */
export interface StaticClaim {
  readonly network: string;
  readonly pool: Cidr;
  /** The block of the pool that contains the address. */
  readonly block: Cidr;
  readonly ip: Ip;
  readonly node: string;
  readonly epoch: number;
  readonly serial: number;
  readonly owner: LeaseOwner;
}

/** Identifies a block claim or a static claim that a node believes to hold. */
export interface HeldClaim {
  readonly network: string;
  readonly prefix: Cidr | Ip;
  readonly serial: number;
}

/** A held claim that the store does not have. */
export interface UnconfirmedClaim extends HeldClaim {
  /** The serial of the claim that the store has in its place. */
  readonly storedSerial?: number;
  /** True if the store lacks the whole network. Its containers stay, because it may have been removed by force. */
  readonly lacksNetwork?: true;
}

/** The lease of a node. Stored at `ipam/nodes/<node>`, and at `ipam/retired/<node>/<epoch>` once replaced. */
export interface NodeLease {
  readonly node: string;
  readonly epoch: number;
  /** Increases with each renewal. The time until reclaiming starts when a server first sees a new number. */
  readonly renewal: number;
  /** Time after the last renewal until the addresses are free. The node stops a margin earlier (fence.ts). */
  readonly reclaimAfterMs: number;
  /** The store that issued the epoch, when a recovery copied the lease to this one. */
  readonly madeIn?: string;
  /** The node is expected to vanish. */
  readonly isEphemeral?: true;
  /** The time that servers have counted since this renewal (authority/lease-watch.ts). */
  readonly silence?: { readonly renewal: number; readonly ms: number };
}

/** One address held by one container interface. */
export interface AddressLease {
  readonly network: string;
  readonly ip: Ip;
  readonly pool: Cidr;
  readonly owner: LeaseOwner;
  readonly epoch: number;
  /** Wall clock, for display only. */
  readonly allocatedAtMs: number;
  /** The owner requested this specific address. */
  readonly isStatic: boolean;
}

export interface AllocateRequest {
  readonly network: string;
  readonly owner: LeaseOwner;
  /** Requested addresses, at most one per family; the other families get any free one. */
  readonly addresses?: readonly Ip[];
  /** Set if `addresses` are the previous ones of a container: only the quarantine that this owner left is skipped. */
  readonly formerOwner?: LeaseOwner;
  /** For the family of this range: allocates only from blocks that lie in this part of a pool. */
  readonly within?: Cidr;
  /** Default: every family for which the network has a pool. */
  readonly families?: readonly Family[];
}

/** A node's share of one pool. */
export interface PoolStatus {
  readonly network: string;
  readonly pool: Cidr;
  readonly blocks: readonly Cidr[];
  /** Number of addresses that the node may allocate from its blocks, in use or not. */
  readonly capacity: number;
  /** Number of address leases, including static ones outside the node's blocks. */
  readonly used: number;
  readonly quarantined: number;
  readonly free: number;
}

export function isSameOwner(a: LeaseOwner, b: LeaseOwner): boolean {
  return a.containerId === b.containerId && a.ifname === b.ifname;
}

/** For messages: `3f2a…/eth0`. */
export function showOwner(owner: LeaseOwner): string {
  return `${owner.containerId.slice(0, 12)}/${owner.ifname}`;
}

/** The parts of the fabric that the driver uses: networks, the addresses of this node, interfaces. */
import type { Cidr, Family, Ip } from "../../../base/addr/index.ts";
import type { OwnedNetwork } from "../../../base/tenancy/index.ts";
import type { Isolation } from "../../../ipam/index.ts";
import type { EndpointRef, Lease } from "../../../plugins/index.ts";

export interface PlannedNetwork extends OwnedNetwork {
  readonly name: string;
  readonly pools: readonly {
    readonly cidr: Cidr;
    readonly blockPrefix: number;
    readonly gateway?: Ip;
    readonly exclude?: readonly Cidr[];
  }[];
  readonly backend: string;
  readonly mtu?: number;
  readonly masquerade: boolean;
  readonly policy: Isolation;
  readonly deleting?: true;
}

export interface PlannedSpec {
  readonly name: string;
  readonly pools: readonly {
    readonly cidr: string;
    readonly gateway?: string;
    readonly exclude?: readonly string[];
  }[];
  readonly backend?: string;
  readonly mtu?: number;
  readonly masquerade?: boolean;
  readonly policy?: Isolation;
  readonly labels?: Readonly<Record<string, string>>;
}

export interface ClaimedBlock {
  readonly cidr: Cidr;
  readonly isOwn: boolean;
}

/** This node's view of the address plan, and methods to change it. */
export interface FabricPlan {
  networks(): readonly PlannedNetwork[];
  network(name: string): PlannedNetwork | undefined;
  /** True for a single address that is claimed anywhere in the fabric. */
  isClaimed(ip: Ip): boolean;
  /** Returns the blocks of a pool that nodes hold, without single addresses. */
  blocksIn(pool: Cidr): readonly ClaimedBlock[];
  /** Creates a network; resolves when this node knows it. Succeeds if one with this name and these pools exists. */
  create(spec: PlannedSpec): Promise<void>;
  /** Releases this node's empty blocks of the network and deletes the network. @throws IPAM_NETWORK_IN_USE */
  remove(name: string): Promise<void>;
}

export interface OwnedLease extends Lease {
  readonly owner: EndpointRef;
}

/** Implemented by `NodeIpam`. */
export interface DockerAddresses {
  allocate(request: {
    readonly network: string;
    readonly owner: EndpointRef;
    readonly addresses?: readonly Ip[];
    readonly formerOwner?: EndpointRef;
    readonly within?: Cidr;
    readonly families?: readonly Family[];
  }): Promise<readonly OwnedLease[]>;
  release(network: string | undefined, owner: EndpointRef): Promise<readonly OwnedLease[]>;
  leases(): readonly OwnedLease[];
  leaseAt(ip: Ip): OwnedLease | undefined;
  /** Names the addresses that other containers get last. */
  keep(addresses: () => ReadonlySet<Ip>): void;
  /** Claims a block in advance if necessary. */
  assertCanAllocate(network: string): void | Promise<void>;
}

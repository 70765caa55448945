/** The parts of `ipam` and `overlay` that endpoints use. */
import type { Cidr, Family, Ip } from "../../base/addr/index.ts";
import type { OwnedNetwork } from "../../base/tenancy/index.ts";
import type { Isolation } from "../../ipam/index.ts";
import type { AttachedEndpoint, DetachTarget, EndpointSpec } from "../../overlay/index.ts";
import type { EndpointRef } from "./endpoint.ts";

export interface Lease {
  readonly network: string;
  readonly ip: Ip;
  readonly pool: Cidr;
}

/** Implemented by `NodeIpam`. */
export interface AddressSource {
  /** Returns one lease per family; a repeated call by the same owner returns the same ones. */
  allocate(request: {
    readonly network: string;
    readonly owner: EndpointRef;
    readonly addresses?: readonly Ip[];
    /** Default: all families of the network. */
    readonly families?: readonly Family[];
  }): Promise<readonly Lease[]>;
  /** Releases and returns the owner's leases, if any. */
  release(network: string | undefined, owner: EndpointRef): Promise<readonly Lease[]>;
  leasesOf(owner: EndpointRef): readonly Lease[];
  /** Returns the lease of an address, for any owner. */
  leaseAt(ip: Ip): Lease | undefined;
  /** @throws IPAM_POOL_EXHAUSTED, IPAM_FENCED, IPAM_NETWORK_NOT_FOUND */
  assertCanAllocate(network: string): void | Promise<void>;
}

/** The agent's view of a network; `NetworkRecord` is one. */
export interface NetworkView extends OwnedNetwork {
  readonly pools: readonly { readonly cidr: Cidr; readonly gateway?: Ip }[];
  readonly mtu?: number;
  readonly policy?: Isolation;
  readonly separate?: boolean;
}

export interface NetworkDirectory {
  network(name: string): NetworkView | undefined;
  /** Returns a text that tells a tenant from a later one of the same name. */
  identityOfTenant?(name: string): string | undefined;
}

/** Returns true, and notes the flaw for the dry run, while a fabric must still accept what the previous release did. */
export type Tolerates = (flaw: string) => boolean;

/** Implemented by the overlay's `Reconciler`. */
export interface EndpointLinks {
  /** Idempotent; a failed attach leaves nothing. */
  attach(spec: EndpointSpec): Promise<AttachedEndpoint>;
  /**
   * Makes the addresses unreachable and calls `onWithdrawn` if there were any. Resolves when the interface's
   * name is free in the container; the link may be deleted shortly afterwards. Idempotent; the namespace may
   * be gone.
   */
  detach(target: DetachTarget, onWithdrawn?: () => void): Promise<void>;
  /** @throws OVERLAY_ENDPOINT_DRIFT */
  check(spec: EndpointSpec): Promise<void>;
}

/** Deletes tracked flows, so that a container inherits none from the previous holder of its address. */
export interface EndpointFlows {
  /** Called when the addresses are unreachable. */
  end(addresses: readonly Ip[]): void;
  /** Resolves when the flows of these addresses are gone, if they have ended. */
  clear(addresses: readonly Ip[]): Promise<void>;
}

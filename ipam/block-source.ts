/**
 * The source of blocks for a node's allocator: the servers, over the agent's control stream, in the epoch with
 * which the agent joined. Tests use a `PoolAuthority`. A reply that arrives after its request was abandoned
 * must be dropped, never delivered late.
 */
import type { Cidr, Ip } from "../base/addr/index.ts";
import type { BlockClaim, LeaseOwner, StaticClaim } from "./plan/claims.ts";
import type { NetworkRecord } from "./plan/network.ts";

/** The servers' request to all nodes to release empty blocks, when blocks are short or a network is to be deleted. */
export interface EmptyBlocksRequest {
  readonly network: string;
  /** Also requests the addresses that the node holds for itself in the network. */
  readonly deleting: boolean;
}

export interface BlockSource {
  /** Reads from the agent's view: returns immediately, also without a server. */
  network(name: string): NetworkRecord | undefined;
  /**
   * `held`: the node's blocks of the pool, so that a block whose reply was lost is returned again. `within`:
   * part of the pool in which the block must lie. `joiningEpoch`: the epoch of a join that waits for this claim.
   * @throws IPAM_POOL_EXHAUSTED, IPAM_STALE_EPOCH, IPAM_NETWORK_NOT_FOUND; anything else means unavailable
   */
  claimBlock(request: {
    readonly network: string;
    readonly pool: Cidr;
    readonly held: readonly Cidr[];
    readonly within?: Cidr;
    readonly joiningEpoch?: number;
  }): Promise<BlockClaim>;
  /** Idempotent. */
  releaseBlock(claim: BlockClaim): Promise<void>;
  /** @throws IPAM_ADDRESS_IN_USE, IPAM_ADDRESS_RESERVED, IPAM_ADDRESS_OUTSIDE, and as claimBlock */
  claimStatic(request: {
    readonly network: string;
    readonly ip: Ip;
    readonly owner: LeaseOwner;
    readonly joiningEpoch?: number;
  }): Promise<StaticClaim>;
  /** Idempotent. */
  releaseStatic(claim: StaticClaim): Promise<void>;
}

/** The part of the address plan that the control server uses; implemented by `PoolAuthority` of ipam. */
import type {
  BlockClaim,
  ClaimBlockRequest,
  ClaimStaticRequest,
  Concession,
  HeldClaim,
  NodeLease,
  Reporter,
  StaticClaim,
  Testimony,
  UnconfirmedClaim,
} from "../../../ipam/index.ts";

export interface PoolService {
  /** @throws IPAM_RECOVERING */
  joinNode(node: string, previousEpoch?: number, storeId?: string, testimony?: Testimony): Promise<NodeLease>;
  /** Returns those claims that the store does not have in this epoch. */
  unconfirmed(node: string, epoch: number, held: readonly HeldClaim[]): Promise<readonly UnconfirmedClaim[]>;
  /** @throws IPAM_STALE_EPOCH */
  renewNode(node: string, epoch: number): Promise<NodeLease>;
  /** @throws IPAM_STALE_EPOCH */
  confirmNodeLease(node: string, epoch: number): Promise<void>;
  /** `tenant` is that of the node's certificate, here and in `claimStatic`. */
  claimBlock(node: string, epoch: number, request: ClaimBlockRequest, tenant?: string): Promise<BlockClaim>;
  releaseBlock(claim: BlockClaim): Promise<void>;
  claimStatic(
    node: string,
    epoch: number,
    request: ClaimStaticRequest,
    tenant?: string,
  ): Promise<StaticClaim>;
  releaseStatic(claim: StaticClaim): Promise<void>;
  relinquish(node: string, epoch: number): Promise<void>;
  /** Records a node's inventory while the address plan is recovered. @throws IPAM_RECOVERY_STATE, IPAM_REQUEST_INVALID */
  restate(
    node: string,
    inventory: string,
    record: unknown,
    reporter?: Reporter,
  ): Promise<Concession | undefined>;
}

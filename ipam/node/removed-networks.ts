/** Finds what a node still holds of networks that were removed by force, which asks no node. */
import type { AddressLease, BlockClaim } from "../plan/claims.ts";
import type { NetworkRecord } from "../plan/network.ts";
import { blockHolding, type NodeState } from "./node-state.ts";

export interface Remains {
  readonly blocks: readonly BlockClaim[];
  readonly leases: readonly AddressLease[];
}

/** A network that was created again under the same name is another network. */
export function remainsOf(state: NodeState, networkOf: (name: string) => NetworkRecord | undefined): Remains {
  const isVoid = (claim: BlockClaim) => networkOf(claim.network)?.createdAtMs !== claim.networkCreatedAtMs;
  const blocks = [...state.blocks.values()].map(({ claim }) => claim).filter(isVoid);
  const isInVoidBlock = ({ ip }: AddressLease) =>
    !state.statics.has(ip) && blocks.some((claim) => claim === blockHolding(state, ip)?.claim);
  const leases = [...state.leases.values()].filter(
    (lease) =>
      !networkOf(lease.network)?.pools.some(({ cidr }) => cidr === lease.pool) || isInVoidBlock(lease),
  );
  return { blocks, leases };
}

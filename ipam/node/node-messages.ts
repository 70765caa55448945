/** The inputs of the node's allocator (node-step.ts), and the effects that it asks its caller to perform. */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import type { FabricError } from "../../base/errors/index.ts";
import type { AddressLease, AllocateRequest, BlockClaim, LeaseOwner, StaticClaim } from "../plan/claims.ts";
import type { NetworkRecord } from "../plan/network.ts";
import type { Concession } from "../recovery/index.ts";

export type NodeInput =
  | {
      readonly kind: "allocate";
      readonly request: AllocateRequest;
      readonly network: NetworkRecord | undefined;
      /** Free addresses that are given only on request. */
      readonly kept?: ReadonlySet<Ip>;
    }
  | { readonly kind: "release"; readonly network: string | undefined; readonly owner: LeaseOwner }
  | { readonly kind: "block claimed"; readonly claim: BlockClaim }
  | { readonly kind: "static claimed"; readonly claim: StaticClaim }
  /** The allocation that static addresses were claimed for has failed. */
  | { readonly kind: "abandon"; readonly network: string; readonly owner: LeaseOwner }
  | { readonly kind: "block released"; readonly claim: BlockClaim }
  | { readonly kind: "static released"; readonly claim: StaticClaim }
  /** Release empty blocks; `keep` of them stay in a pool whose other blocks are full. A block with a `kept` address stays too. */
  | {
      readonly kind: "surrender";
      readonly network: string | undefined;
      readonly keep: number;
      readonly kept?: ReadonlySet<Ip>;
    }
  /** Journals the last renewal, if that is due. */
  | { readonly kind: "renewed" }
  | { readonly kind: "fence"; readonly epoch: number; readonly reclaimAfterMs: number }
  | { readonly kind: "void"; readonly prefixes: readonly (Cidr | Ip)[] }
  | { readonly kind: "taken"; readonly taken: Concession["taken"] }
  | { readonly kind: "begin regain"; readonly epoch: number }
  | { readonly kind: "regained"; readonly claim: BlockClaim | StaticClaim }
  | {
      readonly kind: "end regain";
      readonly epoch: number;
      readonly reclaimAfterMs: number;
      readonly taken: ReadonlySet<Ip>;
    }
  /** `removed`: blocks of networks that no longer exist, which are released once they are empty. */
  | { readonly kind: "tick"; readonly removed: readonly BlockClaim[] };

export type NodeEffect =
  | { readonly kind: "answer"; readonly leases: readonly AddressLease[] }
  | { readonly kind: "refuse"; readonly error: FabricError }
  /** The allocation needs a block of one of these pools, in this order; then it must be retried. */
  | {
      readonly kind: "claim block";
      readonly network: string;
      readonly pools: readonly Cidr[];
      readonly within?: Cidr;
    }
  | { readonly kind: "claim static"; readonly network: string; readonly ip: Ip; readonly owner: LeaseOwner }
  | { readonly kind: "release block"; readonly claim: BlockClaim }
  | { readonly kind: "release static"; readonly claim: StaticClaim };

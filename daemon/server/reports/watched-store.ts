/** The store and its members, as the status of the fabric judges them. */
import type { FabricStatus } from "../../../api/index.ts";
import type { StoreMember } from "../../../store/index.ts";

export interface WatchedMember extends StoreMember {
  readonly sinceMs?: number;
  /** The name of its server, if it is behind NAT. Its address then identifies no machine. */
  readonly server?: string;
  /** The command that takes a lost member out of the engine's quorum. */
  readonly removal?: string;
}

/** The store with more facts about its members than the API shows. */
export type WatchedStore = Omit<FabricStatus["store"], "members"> & {
  readonly members: Members;
  /** True if the servers run the etcd themselves. Their row `etcd` then has its problems. */
  readonly isReplicated?: boolean;
};

export type Members = readonly WatchedMember[];

/** A majority of two is two, so such a cluster fails with either member. It remains when a third one is removed. */
export function isPair(members: Members): boolean {
  return new Set(members.flatMap(({ voterId }) => voterId ?? [])).size === 2;
}

export function isLost({ state }: StoreMember): boolean {
  return state === "silent" || state === "leaderless";
}

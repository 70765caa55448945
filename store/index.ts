/** The store: its contract, its engines, and `openStore`, which opens one from a specification. */
export { consulLimits } from "./consul/limits.ts";
export { defaultStoreLimits, type StoreLimits } from "./core/limits.ts";
export type { StoreOptions } from "./core/options.ts";
export { inParts } from "./core/replacement.ts";
export { RevisionWaiters } from "./core/revision-waiters.ts";
export { SharedRound } from "./core/shared-round.ts";
export { Election, type Work } from "./election.ts";
export type { EngineAccess } from "./engine-access.ts";
export type { EtcdAdmin, EtcdStatus, ListedMember } from "./etcd/admin.ts";
export type { EtcdStore } from "./etcd/etcd-store.ts";
export { etcdLimits } from "./etcd/limits.ts";
export { etcdPorts } from "./etcd-ports.ts";
export { fencedStore } from "./fenced-store.ts";
export { eachPut, type Follower, follow } from "./follow.ts";
export { levelIn, levelItem, levelKey, levels, upgradePrefix } from "./level.ts";
export { MemoryStore } from "./memory/memory-store.ts";
export { cannotMove, MovableStore, moveLimits } from "./movable-store.ts";
export { isShared, movedTo, type OpenOptions, openStore, storeAddresses } from "./open-store.ts";
export { type PagedRead, pages, readAll } from "./pages.ts";
export { PrefixMirror } from "./prefix-mirror.ts";
export { encodeRecord, parseRecord, putRecord } from "./record.ts";
export { type Ages, RunningTime, runningTimeKey, runningTimeLimits } from "./running-time.ts";
export { withDiskThreads } from "./sqlite/disk.ts";
export { placeMarker, readMarker, type StoreLocation, syncPath } from "./sqlite/move-marker.ts";
export { SqliteStore } from "./sqlite/sqlite-store.ts";
export type * from "./store.ts";
export { again, type Change, type Contention, readKeys, retry, update } from "./update.ts";

/** Loads the client for etcd's own administration, and with it gRPC. */
export const loadEtcdAdmin = () => import("./etcd/admin.ts");
export { hasReplaced, storeReplaced } from "./core/succession.ts";

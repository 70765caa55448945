/**
 * Read interface of the registry. Every read is synchronous, from memory, and sees one complete revision. Names of
 * nodes and services are case-insensitive.
 */

import type { Cidr, Ip } from "../base/addr/index.ts";
import type { Tenancy } from "../base/tenancy/index.ts";
import type { ListedPolicy } from "../policy/index.ts";
import type { AclReads } from "./acl/acl-state.ts";
import type { ChangeCursor, ChangePosition } from "./change/change-log.ts";
import type { OwnerChanges } from "./change/owner-changes.ts";
import type { HistoryReads } from "./history/history-index.ts";
import type {
  CheckEntry,
  CheckStatus,
  CoordinateEntry,
  EventEntry,
  KvEntry,
  NodeEntry,
  QueryEntry,
  ServiceEntry,
  ServiceInstance,
  SessionEntry,
} from "./model.ts";
import type { PublicReads } from "./public-addresses/public-state.ts";
import type { ServerEntry } from "./servers/server-record.ts";
import type { Topic } from "./wait/topic.ts";
import type { Waiter } from "./wait/waiters.ts";

export interface RegistryChange {
  readonly revision: number;
  /** Keys (topicKey) of the topics that changed; prefixes of the key/value store are not included. */
  readonly topics: ReadonlySet<string>;
}

export interface NodeLiveness {
  /** Lease of the store that keeps the node alive. */
  readonly lease?: string;
  /** Revision since which it has been alive without a break. */
  readonly revision: number;
}

export interface StoreContact {
  /** Whether the registry follows the store; false while the store is lost, but not during an election in it. */
  readonly following: boolean;
  /** Whole milliseconds since memory was last known to be current; 0 while an embedded store works. */
  readonly lastContactMs: number;
  /** Time that a distant store needs for a confirmation, by which timeouts grow; absent on a LAN. */
  readonly roundTripMs?: number;
}

export interface RegistryStatus extends StoreContact {
  /** Number of records since startup that could not be decoded; each is treated as absent. */
  readonly damaged: number;
  readonly waiters: number;
  readonly tombstones: number;
  readonly nodes: number;
  readonly services: number;
  readonly checks: number;
  readonly keys: number;
  readonly sessions: number;
}

export interface RegistryReads {
  readonly datacenter: string;
  /** Approximate size of all keys in the store, and of those in a top folder, such as a tenant's. */
  readonly kvUse: { readonly bytes: number; bytesIn(folder: string): number };
  /** Last applied store revision; at least 1. */
  readonly index: number;
  /** Resolves when the revision is applied, so that clients read their own writes. Rejects with the signal's reason. */
  applied(revision: number, signal?: AbortSignal): Promise<void>;
  /**
   * Resolves when all writes that any process made before the call are applied, for linearizable reads. @throws
   * STORE_UNAVAILABLE, STORE_CLOSED
   */
  barrier(): Promise<void>;
  /** True if no other process writes to the store, so that memory contains every acknowledged write. */
  readonly isAlwaysCurrent: boolean;
  /** Aborts with STORE_UNAVAILABLE when a shared store is lost. Its return brings a new signal. */
  readonly storeLoss: AbortSignal;
  /** Revision of the topic's last change; at least 1. Never decreases while the registry exists. */
  indexOf(topic: Topic): number;
  /**
   * Notifies the waiter when `indexOf(topic)` exceeds its `index`; at once if it already does. @throws REGISTRY_LIMIT
   * when too many readers wait, REGISTRY_CLOSED, STORE_UNAVAILABLE
   */
  park(waiter: Waiter): void;
  /** Cancels the wait if it has not ended yet. */
  leave(waiter: Waiter): void;
  /**
   * Calls the listener synchronously after each applied revision that changed a topic. Returns a function that
   * unsubscribes.
   */
  onChange(listener: (change: RegistryChange) => void): () => void;
  /** Revisions are comparable only between registries with the same store id. */
  readonly storeId: string;
  /** Oldest revision whose individual changes are known; may exceed `index` briefly after a load. */
  readonly changesFrom: number;
  /**
   * Returns a cursor over the changes under a prefix of paths (changePath). For a revision that this registry has not
   * reached, the cursor waits. The caller must close it.
   */
  changesAfter(prefix: string, after: ChangePosition): ChangeCursor;
  readonly ownerChanges: Readonly<Pick<OwnerChanges, "isOfFormerOwner" | "latest">>;
  contact(): StoreContact;
  /** The time since a shared store last delivered a write, or Infinity. */
  sinceSharedWriteMs(): number;
  status(): RegistryStatus;
  /** The running servers, oldest first. */
  servers(): readonly ServerEntry[];

  /** Sorted by name. */
  nodes(): readonly NodeEntry[];
  /** Finds a node by name or id. */
  node(nameOrId: string): NodeEntry | undefined;
  isLive(node: string): boolean;
  /** Undefined if the node is not alive. */
  liveness(node: string): NodeLiveness | undefined;
  /** Service name → sorted union of the tags of its instances, sorted by name. */
  serviceNames(): ReadonlyMap<string, readonly string[]>;
  /** Sorted by node and id. Omits instances whose node is unknown. */
  service(name: string): readonly ServiceInstance[];
  /** Whether any registered instance in `service(name)` matches. Much cheaper than that list, for code that runs on every change. */
  hasInstance(name: string, matches: (service: ServiceEntry) => boolean): boolean;
  /** Instances that represent the service in a mesh: its proxies, and its own instances with native support. */
  connect(name: string): readonly ServiceInstance[];
  /** Instances that meet every need (at least one), sorted by node and id. */
  providersOf(needs: readonly string[]): readonly ServiceInstance[];
  /** The service's own addresses: at most one per family, or none. */
  serviceAddresses(name: string): readonly Ip[];
  /** Services with an address of their own, in lower case. */
  addressedServices(): readonly string[];
  /** Ranges of service addresses, at most one per family; empty before the first server has chosen them. */
  readonly serviceRanges: readonly Cidr[];
  readonly publicAddresses: PublicReads;
  /** Includes the generated instance of `consul` on a server's node. */
  servicesOfNode(node: string): readonly ServiceEntry[];
  /** Returns one stored entry of servicesOfNode, at a cost independent of their number. */
  serviceOfNode(node: string, id: string): ServiceEntry | undefined;
  /** Includes the generated `serfHealth` check of a fabric node. `serviceId` selects one instance, "" the node. */
  checksOfNode(node: string, serviceId?: string): readonly CheckEntry[];
  checkOfNode(node: string, id: string): CheckEntry | undefined;
  checksOfService(name: string): readonly CheckEntry[];
  checksInState(state: CheckStatus | "any"): readonly CheckEntry[];
  /** Nodes and service instances that have this address themselves. */
  atAddress(ip: Ip): { readonly nodes: readonly NodeEntry[]; readonly services: readonly ServiceInstance[] };
  kv(key: string): KvEntry | undefined;
  /** The first `max` keys in byte order. */
  kvList(prefix: string, max?: number): readonly KvEntry[];
  /**
   * Sorted keys. With a separator, each key is cut after its first occurrence behind the prefix, without duplicates.
   */
  kvKeys(prefix: string, separator?: string): readonly string[];
  /** Versions of keys that have a history rule. */
  readonly history: HistoryReads;
  /** Returns the key that has this lease, and whether its TTL still runs. */
  keyTtl(lease: string): { readonly key: string | undefined; readonly lasts: boolean };
  /** Leases of all keys with a TTL, and leases that have lost their key. */
  keyLeases(): Iterable<string>;
  /** At most `max` of the keys that the session has locked. */
  kvLockedBy(session: string, max: number): readonly KvEntry[];
  /** Whether the key is still in the lock delay after its last holder's session ended. */
  isLockDelayed(key: string): boolean;
  /** Includes sessions that are ending. */
  session(id: string): SessionEntry | undefined;
  /** Sorted by creation. */
  sessions(): readonly SessionEntry[];
  sessionsOfNode(node: string): readonly SessionEntry[];
  /** Whether the TTL of the session still runs. */
  hasSessionTtl(id: string): boolean;
  /** User events, oldest first. */
  events(): readonly EventEntry[];
  /** Prepared queries, oldest first. */
  queries(): readonly QueryEntry[];
  query(id: string): QueryEntry | undefined;
  /** Returns the query or template with exactly this name. */
  queryNamed(name: string): QueryEntry | undefined;
  /**
   * Returns the query to execute for an id or a name, rendered if it is a template. @throws REGISTRY_INVALID for the
   * id of a template
   */
  resolveQuery(nameOrId: string): QueryEntry | undefined;
  /** Coordinates of nodes in the catalog, sorted by node and segment. */
  coordinates(): readonly CoordinateEntry[];
  coordinatesOfNode(node: string): readonly CoordinateEntry[];
  /** Those of Kubernetes clusters, then those of networks; each sorted by scope and name. */
  networkPolicies(): readonly ListedPolicy[];
  /** Tokens and policies. */
  readonly acl: AclReads;
  /** The tenants with their pools. */
  readonly tenancy: Tenancy;
}

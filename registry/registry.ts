/**
 * In-memory copy of the store's catalog, liveness and keys, kept current by one watch. Reads are synchronous and see
 * one complete revision. Waiting readers wake only for their own topic.
 *
 * Always holds: `index` and the index of each topic never decrease and are at least 1. The index of a topic is at
 * least the revision of the last change to any answer built from it.
 */

import type { Cidr, Ip } from "../base/addr/index.ts";
import type { Clock } from "../base/clock/index.ts";
import { detach } from "../base/defects/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { Listeners } from "../base/listeners/index.ts";
import { noteLimited } from "../base/queue/index.ts";
import type { ListedPolicy } from "../policy/index.ts";
import type { Store, StoreItem, WatchBatch } from "../store/index.ts";
import type { AclReads } from "./acl/acl-state.ts";
import * as catalog from "./catalog/catalog-reads.ts";
import { fold } from "./catalog/catalog-state.ts";
import { type ChangeCursor, ChangeLog, type ChangePosition } from "./change/change-log.ts";
import { OwnerChanges } from "./change/owner-changes.ts";
import type { HistoryReads } from "./history/history-index.ts";
import { releasedLeaseTopic } from "./kv/kv-ttls.ts";
import { LockDelays } from "./kv/lock-delays.ts";
import type { SeatsEntry } from "./majority/seats.ts";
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
import type { NodeLiveness, RegistryChange, RegistryReads, RegistryStatus, StoreContact } from "./reads.ts";
import { RegistryState } from "./registry-state.ts";
import type { ServerEntry } from "./servers/server-record.ts";
import { follow, loadFrom } from "./wait/feed.ts";
import { Freshness } from "./wait/freshness.ts";
import { type Topic, topicKey } from "./wait/topic.ts";
import { TopicIndexes } from "./wait/topic-indexes.ts";
import { type Waiter, Waiters, waitersMax } from "./wait/waiters.ts";

export interface RegistryOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly datacenter: string;
  /** Set if other processes write to the store, so that memory may lag behind it. A promise: from when it resolves. */
  readonly shared?: boolean | Promise<void>;
  /** Closes the registry when it aborts. */
  readonly signal?: AbortSignal;
  readonly random?: () => number;
  readonly waitersMax?: number;
  readonly changesMax?: number;
}

export class Registry implements RegistryReads {
  readonly datacenter: string;
  readonly storeId: string;
  readonly #state = new RegistryState();
  readonly publicAddresses: RegistryReads["publicAddresses"] = this.#state.publicAddresses;
  readonly kvUse: RegistryReads["kvUse"] = this.#state.kv;
  readonly #topicIndexes = new TopicIndexes();
  readonly #waiters: Waiters;
  readonly #freshness: Freshness;
  readonly #lockDelays: LockDelays;
  readonly #changes: ChangeLog;
  readonly ownerChanges = new OwnerChanges();
  readonly #listeners = new Listeners<[change: RegistryChange]>();
  readonly #ending = new AbortController();
  #following: Promise<void> = Promise.resolve();
  #names: { readonly index: number; readonly tags: ReadonlyMap<string, readonly string[]> } | undefined;

  /** Loads the store, then follows it until `close`. @throws STORE_UNAVAILABLE, STORE_CLOSED */
  static async open(options: RegistryOptions): Promise<Registry> {
    const registry = new Registry(options);
    const target = {
      load: (items: readonly StoreItem[], revision: number, until: number) =>
        registry.#load(items, revision, until),
      apply: (batch: WatchBatch) => registry.#apply(batch, options.clock.wallMs()),
      following: (following: boolean) => registry.#freshness.setWatching(following),
    };
    const loaded = await loadFrom(options.store, target);
    const { store, clock, random = Math.random } = options;
    registry.#following = follow({ store, clock, random }, target, loaded, registry.#ending.signal);
    detach("probe the store", registry.#freshness.probe());
    options.signal?.addEventListener("abort", () => detach("close the registry", registry.close()), {
      once: true,
    });
    if (options.signal?.aborted) await registry.close();
    return registry;
  }

  private constructor(options: RegistryOptions) {
    this.datacenter = options.datacenter;
    this.storeId = options.store.id;
    this.#freshness = new Freshness({
      store: options.store,
      clock: options.clock,
      shared: options.shared ?? false,
      ending: this.#ending.signal,
      onLost: (error) => this.#waiters.endAll(error, ({ needsStore }) => needsStore),
    });
    this.#lockDelays = new LockDelays(options.clock);
    this.#waiters = new Waiters(
      options.waitersMax ?? waitersMax,
      (key) => this.#state.kv.scopeOf(key),
      noteLimited(options.clock, "blocking queries"),
    );
    this.#changes = new ChangeLog(options);
  }

  /** Stops following; waiting readers fail with REGISTRY_CLOSED. */
  async close(): Promise<void> {
    if (!this.#ending.signal.aborted) {
      const closed = new FabricError(
        "REGISTRY_CLOSED",
        "wait for the registry: the registry is closed; open it again",
      );
      this.#ending.abort(closed);
      this.#waiters.endAll(closed);
    }
    await this.#following;
  }

  get index(): number {
    return Math.max(1, this.#freshness.revision);
  }

  applied(revision: number, signal?: AbortSignal): Promise<void> {
    return this.#freshness.applied(revision, signal);
  }

  barrier(): Promise<void> {
    return this.#freshness.confirm();
  }

  get isAlwaysCurrent(): boolean {
    return this.#freshness.isAlwaysCurrent;
  }

  get storeLoss(): AbortSignal {
    return this.#freshness.loss;
  }

  indexOf(topic: Topic): number {
    if (topic.kind === "kv") return this.#state.kv.indexOf(topic.key);
    if (topic.kind === "kvPrefix") return this.#state.kv.indexOfPrefix(topic.prefix);
    return this.#topicIndexes.get(topicKey(topic));
  }

  park(waiter: Waiter): void {
    this.#ending.signal.throwIfAborted();
    if (waiter.needsStore) this.storeLoss.throwIfAborted();
    if (this.indexOf(waiter.topic) > waiter.index) waiter.changed();
    else this.#waiters.park(waiter);
  }

  leave(waiter: Waiter): void {
    this.#waiters.leave(waiter);
  }

  onChange(listener: (change: RegistryChange) => void): () => void {
    return this.#listeners.add(listener);
  }

  get changesFrom(): number {
    return this.#changes.floor;
  }

  changesAfter(prefix: string, after: ChangePosition): ChangeCursor {
    return this.#changes.follow(prefix, after);
  }

  contact(): StoreContact {
    return this.#freshness.contact();
  }

  contactTimeMs(): number {
    return this.#freshness.contactTimeMs;
  }

  sinceSharedWriteMs(): number {
    return this.#freshness.sinceSharedWriteMs;
  }

  status(): RegistryStatus {
    const { catalog: state, kv, damaged } = this.#state;
    return {
      ...this.contact(),
      damaged,
      waiters: this.#waiters.size,
      tombstones: this.#topicIndexes.tombstoneCount + kv.tombstoneCount,
      ...catalog.countEntries(state),
      keys: kv.size,
      sessions: this.#state.sessions.size,
    };
  }

  get seats(): SeatsEntry | undefined {
    return this.#state.seats;
  }

  servers(): readonly ServerEntry[] {
    return this.#state.servers.list();
  }

  nodes(): readonly NodeEntry[] {
    return catalog.listNodes(this.#state.catalog);
  }

  node(nameOrId: string): NodeEntry | undefined {
    return catalog.findNode(this.#state.catalog, nameOrId);
  }

  isLive(node: string): boolean {
    return this.#state.catalog.liveness.get(fold(node))?.alive ?? false;
  }

  liveness(node: string): NodeLiveness | undefined {
    return this.isLive(node) ? this.#state.catalog.liveness.get(fold(node)) : undefined;
  }

  serviceNames(): ReadonlyMap<string, readonly string[]> {
    const index = this.indexOf({ kind: "services" });
    if (this.#names?.index !== index)
      this.#names = { index, tags: catalog.tagsByService(this.#state.catalog) };
    return this.#names.tags;
  }

  service(name: string): readonly ServiceInstance[] {
    return catalog.instancesOf(this.#state.catalog, name);
  }

  hasInstance(name: string, matches: (service: ServiceEntry) => boolean): boolean {
    return catalog.hasInstance(this.#state.catalog, name, matches);
  }

  connect(name: string): readonly ServiceInstance[] {
    return catalog.connectInstancesOf(this.#state.catalog, name);
  }

  providersOf(needs: readonly string[]): readonly ServiceInstance[] {
    return catalog.providersOf(this.#state.catalog, needs);
  }

  serviceAddresses(name: string): readonly Ip[] {
    return this.#state.addresses.of(name);
  }

  addressedServices(): readonly string[] {
    return this.#state.addresses.names();
  }

  get serviceRanges(): readonly Cidr[] {
    return this.#state.addresses.ranges;
  }

  servicesOfNode(node: string): readonly ServiceEntry[] {
    return catalog.servicesOn(this.#state.catalog, node);
  }

  serviceOfNode(node: string, id: string): ServiceEntry | undefined {
    return catalog.serviceOn(this.#state.catalog, node, id);
  }

  checksOfNode(node: string, serviceId?: string): readonly CheckEntry[] {
    return catalog.checksOn(this.#state.catalog, node, serviceId);
  }

  checkOfNode(node: string, id: string): CheckEntry | undefined {
    return catalog.checkOn(this.#state.catalog, node, id);
  }

  checksOfService(name: string): readonly CheckEntry[] {
    return catalog.checksOfServiceNamed(this.#state.catalog, name);
  }

  checksInState(state: CheckStatus | "any"): readonly CheckEntry[] {
    return catalog.checksWithStatus(this.#state.catalog, state);
  }

  atAddress(ip: Ip): { readonly nodes: readonly NodeEntry[]; readonly services: readonly ServiceInstance[] } {
    return catalog.entriesAt(this.#state.catalog, ip);
  }

  kv(key: string): KvEntry | undefined {
    return this.#state.kv.get(key);
  }

  kvList(prefix: string, max?: number): readonly KvEntry[] {
    return this.#state.kv.list(prefix, max);
  }

  kvKeys(prefix: string, separator?: string): readonly string[] {
    return this.#state.kv.listKeys(prefix, separator);
  }

  get tenancy(): RegistryReads["tenancy"] {
    return this.#state.tenancy.with(this.acl.tenants);
  }

  get acl(): AclReads {
    return this.#state.acl;
  }

  networkPolicies(): readonly ListedPolicy[] {
    const entries = [...this.#state.networkPolicies].sort(([a], [b]) => (a < b ? -1 : 1));
    return entries.map(([, { policy }]) => policy);
  }

  get history(): HistoryReads {
    return this.#state.history;
  }

  keyTtl(lease: string): { readonly key: string | undefined; readonly lasts: boolean } {
    const { times } = this.#state.kv;
    return { key: times.keyOf(lease), lasts: times.lasts(lease) };
  }

  keyLeases(): Iterable<string> {
    return this.#state.kv.times.leases();
  }

  kvLockedBy(session: string, max: number): readonly KvEntry[] {
    return this.#state.kv.lockedBy(session, max);
  }

  /** Returns the time that is left of each lock delay, by key. */
  lockDelays(): Map<string, number> {
    return new Map([...this.#lockDelays.remaining()].filter(([key]) => this.isLockDelayed(key)));
  }

  isLockDelayed(key: string): boolean {
    // The delay of a server that started later may outlast that of the others.
    return this.#lockDelays.has(key) && this.kv(key)?.session === undefined;
  }

  session(id: string): SessionEntry | undefined {
    return this.#state.sessions.get(id);
  }

  sessions(): readonly SessionEntry[] {
    return this.#state.sessions.list();
  }

  sessionsOfNode(node: string): readonly SessionEntry[] {
    return this.#state.sessions.ofNode(node);
  }

  hasSessionTtl(id: string): boolean {
    return this.#state.sessions.hasTtl(id);
  }

  events(): readonly EventEntry[] {
    return this.#state.events.list();
  }

  queries(): readonly QueryEntry[] {
    return this.#state.queries.list();
  }

  query(id: string): QueryEntry | undefined {
    return this.#state.queries.get(id);
  }

  queryNamed(name: string): QueryEntry | undefined {
    return this.#state.queries.named(name);
  }

  resolveQuery(nameOrId: string): QueryEntry | undefined {
    return this.#state.queries.resolve(nameOrId);
  }

  coordinates(): readonly CoordinateEntry[] {
    return this.nodes().flatMap(({ name }) => this.#state.coordinates.ofNode(name));
  }

  coordinatesOfNode(node: string): readonly CoordinateEntry[] {
    return this.#state.coordinates.ofNode(node);
  }

  /** Entries in memory that are missing from the load were deleted unnoticed, at its revision at the latest. */
  #load(items: readonly StoreItem[], revision: number, until: number): void {
    const first = this.#freshness.revision === 0;
    const missing = new Set(this.#state.storedKeys());
    if (missing.size > 0) for (const { key } of items) missing.delete(key);
    this.#state.markEnding(missing);
    for (const item of items) this.#state.put(item);
    for (const key of missing) this.#state.delete(key, revision);
    if (first) {
      this.#topicIndexes.raiseFloor(revision);
      this.#state.kv.raiseFloor(revision);
      this.#state.takeChanges();
      this.#freshness.reached(revision);
    } else this.#finish(revision);
    this.#lockDelays.load(items);
    // The load contains only part of the changes between its first and last page, so no reader could follow them.
    this.#changes.reset(until);
    this.ownerChanges.note(this.tenancy.tenants, until, this.#changes.floor);
  }

  #apply(batch: WatchBatch, nowMs: number): void {
    this.#freshness.setWatching(true);
    for (const event of batch.events) {
      this.#state.apply(event, nowMs);
      this.#lockDelays.apply(event);
    }
    this.#finish(batch.revision);
  }

  #finish(revision: number): void {
    this.#freshness.reached(revision);
    const { topics, kvKeys, delayed, releasedLeases, changes } = this.#state.takeChanges();
    this.#changes.append(revision, changes);
    this.ownerChanges.note(this.tenancy.tenants, revision, this.#changes.floor);
    for (const { key, lockDelayMs } of delayed) this.#lockDelays.set(key, lockDelayMs);
    for (const [key, topic] of topics) {
      this.#topicIndexes.changed(key, revision, this.#state.exists(topic));
      this.#waiters.wake(key, revision);
    }
    const changedTopics = new Set(topics.keys());
    for (const lease of releasedLeases) changedTopics.add(`${releasedLeaseTopic}${lease}`);
    for (const key of kvKeys) {
      const topic = topicKey({ kind: "kv", key });
      changedTopics.add(topic);
      this.#waiters.wake(topic, revision);
      this.#waiters.wakePrefixesOf(key, revision);
    }
    if (changedTopics.size > 0) this.#listeners.notify({ revision, topics: changedTopics });
  }
}

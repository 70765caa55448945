/**
 * The reducer: turns store events into entries and changed topics. Pure and synchronous; a batch is applied as a
 * whole.
 *
 * Applying an event twice, or after a load that already contains it, changes nothing: an event counts only if its
 * revision is above that of the current entry. A record that cannot be decoded is counted and treated as absent.
 */

import type { StoreEvent, StoreItem } from "../store/index.ts";
import { AclState } from "./acl/acl-state.ts";
import type { BatchChanges, MarkedTopic } from "./batch-changes.ts";
import { CatalogState, fold } from "./catalog/catalog-state.ts";
import { decodeLive } from "./catalog/change-time.ts";
import { compactCheck, compactNode, compactService } from "./catalog/compact-entries.ts";
import { EntryList } from "./catalog/entry-list.ts";
import { ChangeRecorder } from "./change/change-recorder.ts";
import {
  decodeCheck,
  decodeCoordinate,
  decodeEvent,
  decodeNode,
  decodeQuery,
  decodeService,
  decodeSession,
} from "./codec.ts";
import { CoordinateState } from "./coordinate/coordinate-state.ts";
import { HistoryIndex } from "./history/history-index.ts";
import { decodeCut, decodeRule, decodeVersion } from "./history/history-model.ts";
import {
  coordinateKey,
  eventKey,
  historyCutKey,
  historyKey,
  historyRuleKey,
  type KeyParts,
  kvKey,
  kvTtlKey,
  parseKey,
  queryKey,
  seatsKey,
  sessionKey,
  sessionTtlKey,
} from "./keys.ts";
import { decodeKv } from "./kv/kv-codec.ts";
import { KvIndex } from "./kv/kv-index.ts";
import { decodeSeats, type SeatsEntry } from "./majority/seats.ts";
import type { EventEntry } from "./model.ts";
import { decodeNetworkPolicy, type NetworkPolicyEntry } from "./policy/network-policy-codec.ts";
import { PublicState } from "./public-addresses/public-state.ts";
import { QueryIndex } from "./query/query-index.ts";
import { ServerState } from "./servers/server-state.ts";
import { AddressState } from "./service-addresses/address-state.ts";
import { isSessionTopic, SessionState } from "./session/session-state.ts";
import { TenancyState } from "./tenancy/tenancy-state.ts";
import { topicKey } from "./wait/topic.ts";

export class RegistryState {
  readonly kv: KvIndex;
  readonly history = new HistoryIndex();
  readonly catalog: CatalogState;
  readonly servers: ServerState;
  readonly sessions: SessionState;
  readonly events: EntryList<EventEntry>;
  readonly queries: QueryIndex;
  readonly acl: AclState;
  readonly tenancy = new TenancyState();
  readonly coordinates: CoordinateState;
  readonly addresses: AddressState;
  readonly publicAddresses = new PublicState((service) => this.catalog.serviceChanged(service));
  /** By store key. */
  readonly networkPolicies = new Map<string, NetworkPolicyEntry>();
  seats: SeatsEntry | undefined;
  readonly #recorder: ChangeRecorder;
  #topics = new Map<string, MarkedTopic>();
  #kvKeys: string[] = [];
  #delayed: { key: string; lockDelayMs: number }[] = [];
  #releasedLeases: string[] = [];
  #damaged = 0;

  constructor() {
    const mark = (topic: MarkedTopic) => this.#topics.set(topicKey(topic), topic);
    this.kv = new KvIndex((lease) => this.#releasedLeases.push(lease));
    this.catalog = new CatalogState(mark);
    this.servers = new ServerState(this.catalog, mark);
    this.sessions = new SessionState(mark);
    this.events = new EntryList(() => mark({ kind: "events" }));
    this.queries = new QueryIndex(() => mark({ kind: "queries" }));
    this.acl = new AclState(() => mark({ kind: "acl" }));
    this.coordinates = new CoordinateState(mark);
    this.addresses = new AddressState((service) => this.catalog.serviceChanged(service));
    this.#recorder = new ChangeRecorder(this.catalog, this.kv);
  }

  get damaged(): number {
    return this.#damaged;
  }

  /** @param nowMs time at which the event arrived */
  apply(event: StoreEvent, nowMs?: number): void {
    const parts = parseKey(event.kind === "put" ? event.item.key : event.key);
    if (!parts) return;
    this.#recorder.touch(parts);
    if (event.kind === "put") this.#put(parts, event.item);
    else this.#delete(parts, event.modRevision, nowMs);
  }

  put(item: StoreItem): void {
    const parts = parseKey(item.key);
    if (parts) this.#put(parts, item);
  }

  #put(parts: KeyParts, item: StoreItem): void {
    if (item.modRevision <= this.#storedRevision(parts)) return;
    if (!this.#decodeAndPut(parts, item)) {
      this.#damaged++;
      this.#remove(parts, item.modRevision);
    }
  }

  delete(key: string, revision: number): void {
    const parts = parseKey(key);
    if (parts) this.#delete(parts, revision);
  }

  #delete(parts: KeyParts, revision: number, nowMs?: number): void {
    if (revision >= this.#storedRevision(parts)) this.#remove(parts, revision, nowMs);
  }

  /** Marks sessions that are missing from a load as ending, since their end released their keys. */
  markEnding(missing: ReadonlySet<string>): void {
    for (const session of this.sessions.list())
      if (missing.has(sessionKey(session.id))) this.sessions.put({ ...session, ending: true });
  }

  /** Returns the changes since the last call. */
  takeChanges(): BatchChanges {
    const changes = this.#recorder.take(this.#topics.size > 0 ? this.servers.settle() : []);
    const batch = {
      topics: this.#topics,
      kvKeys: this.#kvKeys,
      delayed: this.#delayed,
      releasedLeases: this.#releasedLeases,
      changes,
    };
    this.#topics = new Map();
    this.#kvKeys = [];
    this.#delayed = [];
    this.#releasedLeases = [];
    return batch;
  }

  /** Store keys of all current entries. */
  *storedKeys(): Generator<string> {
    yield* this.catalog.keys();
    yield* this.servers.keys();
    if (this.seats) yield seatsKey;
    for (const key of this.kv.keys()) yield kvKey(key);
    for (const { id } of this.sessions.list()) yield sessionKey(id);
    for (const id of this.sessions.timedIds()) yield sessionTtlKey(id);
    for (const lease of this.kv.times.lasting()) yield kvTtlKey(lease);
    for (const { prefix } of this.history.rules()) yield historyRuleKey(prefix);
    for (const { name } of this.history.cuts()) yield historyCutKey(name);
    for (const key of this.history.keys())
      for (const name of this.history.names(key)) yield historyKey(key, name);
    for (const { id } of this.events.list()) yield eventKey(id);
    for (const { id } of this.queries.list()) yield queryKey(id);
    yield* this.acl.keys();
    yield* this.tenancy.keys();
    yield* this.networkPolicies.keys();
    for (const { node, segment } of this.coordinates.list()) yield coordinateKey(node, segment);
    yield* this.addresses.keys();
    yield* this.publicAddresses.keys();
  }

  exists(topic: MarkedTopic): boolean {
    if (topic.kind === "events" || topic.kind === "queries" || topic.kind === "acl") return true;
    if (topic.kind === "networkPolicies" || topic.kind === "seats") return true;
    if (topic.kind === "coordinates" || topic.kind === "nodeCoordinates")
      return this.coordinates.exists(topic);
    return isSessionTopic(topic) ? this.sessions.exists(topic) : this.catalog.exists(topic);
  }

  #decodeAndPut(parts: KeyParts, item: StoreItem): boolean {
    const indexes = { createIndex: item.createRevision, modifyIndex: item.modRevision };
    switch (parts.kind) {
      case "node": {
        const node = decodeNode(item.value);
        if (node) this.catalog.putNode(compactNode({ ...node, name: parts.node, ...indexes }));
        return node !== undefined;
      }
      case "live":
        this.catalog.setLiveness({
          node: parts.node,
          alive: true,
          revision: item.createRevision,
          changedAtMs: decodeLive(item.value).sinceMs,
          ...(item.lease !== undefined && { lease: item.lease }),
        });
        return true;
      case "server":
        return this.servers.put(parts.id, item);
      case "seats": {
        const seats = decodeSeats(item.value);
        this.#setSeats(seats && { ...seats, revision: item.modRevision });
        return seats !== undefined;
      }
      case "service": {
        const service = decodeService(item.value);
        if (service)
          this.catalog.putService(compactService({ ...service, node: parts.node, id: parts.id, ...indexes }));
        return service !== undefined;
      }
      case "check": {
        const check = decodeCheck(item.value);
        if (check)
          this.catalog.putCheck(compactCheck({ ...check, node: parts.node, id: parts.id, ...indexes }));
        return check !== undefined;
      }
      case "kv": {
        const record = decodeKv(parts.key, item.value);
        if (!record) return false;
        this.#release(parts.key, record.session);
        this.kv.put(Object.assign(record, indexes));
        this.#kvKeys.push(parts.key);
        return true;
      }
      case "session": {
        const session = decodeSession(item.value);
        if (session) this.sessions.put({ ...session, id: parts.id, ...indexes });
        return session !== undefined;
      }
      case "kvVersion": {
        const version = decodeVersion(parts.key, item.value, item.modRevision);
        if (version) this.history.put(parts.name, version, item.key.length + item.value.length);
        return version !== undefined;
      }
      case "historyCut": {
        const cut = decodeCut(item.value);
        if (cut) this.history.putCut(parts.name, cut, item.modRevision);
        return cut !== undefined;
      }
      case "historyRule": {
        const rule = decodeRule(item.value);
        if (rule)
          this.history.putRule({ ...rule, prefix: parts.prefix }, item.modRevision, item.createRevision);
        return rule !== undefined;
      }
      case "kvTtl":
        this.kv.times.start(parts.id, item.modRevision);
        return true;
      case "sessionTtl":
        this.sessions.startTtl(parts.id, item.modRevision);
        return true;
      case "event": {
        const event = decodeEvent(item.value);
        if (event) this.events.put({ ...event, id: parts.id, ...indexes });
        return event !== undefined;
      }
      case "query": {
        const query = decodeQuery(item.value);
        if (query) this.queries.put({ ...query, id: parts.id, ...indexes });
        return query !== undefined;
      }
      case "acl":
        return this.acl.put(item);
      case "network":
        this.tenancy.put(item);
        return true;
      case "networkPolicy": {
        const policy = decodeNetworkPolicy(item.value);
        if (policy) this.networkPolicies.set(parts.key, { policy, modifyIndex: item.modRevision });
        this.#topics.set("networkPolicies", { kind: "networkPolicies" });
        return policy !== undefined;
      }
      case "coordinate": {
        const record = decodeCoordinate(item.value);
        const { node, segment } = parts;
        if (record) this.coordinates.put({ ...record, node, segment, ...indexes });
        return record !== undefined;
      }
      case "serviceRanges":
      case "serviceAddress":
        return this.addresses.put(parts, item);
      case "publicAddress":
        return this.publicAddresses.put(parts.id, item);
      default:
        return parts satisfies never;
    }
  }

  #remove(parts: KeyParts, revision: number, nowMs?: number): void {
    switch (parts.kind) {
      case "node":
        this.catalog.deleteNode(parts.node);
        break;
      case "live":
        this.catalog.setLiveness({ node: parts.node, alive: false, revision, changedAtMs: nowMs });
        break;
      case "server":
        this.servers.delete(parts.id);
        break;
      case "seats":
        this.#setSeats(undefined);
        break;
      case "service":
        this.catalog.deleteService(parts.node, parts.id);
        break;
      case "check":
        this.catalog.deleteCheck(parts.node, parts.id);
        break;
      case "kv":
        this.#release(parts.key, undefined);
        if (this.kv.delete(parts.key, revision)) this.#kvKeys.push(parts.key);
        break;
      case "session":
        this.sessions.delete(parts.id);
        break;
      case "kvVersion":
        this.history.delete(parts.key, parts.name);
        break;
      case "historyCut":
        this.history.deleteCut(parts.name);
        break;
      case "historyRule":
        this.history.deleteRule(parts.prefix);
        break;
      case "kvTtl":
        this.kv.times.end(parts.id);
        break;
      case "sessionTtl":
        this.sessions.endTtl(parts.id);
        break;
      case "event":
        this.events.delete(parts.id);
        break;
      case "query":
        this.queries.delete(parts.id);
        break;
      case "acl":
        this.acl.delete(parts.key);
        break;
      case "network":
        this.tenancy.delete(parts.key);
        break;
      case "networkPolicy":
        this.networkPolicies.delete(parts.key);
        this.#topics.set("networkPolicies", { kind: "networkPolicies" });
        break;
      case "coordinate":
        this.coordinates.delete(parts.node, parts.segment);
        break;
      case "serviceRanges":
      case "serviceAddress":
        this.addresses.delete(parts);
        break;
      case "publicAddress":
        this.publicAddresses.delete(parts.id);
        break;
      default:
        parts satisfies never;
    }
  }

  #setSeats(seats: SeatsEntry | undefined): void {
    this.seats = seats;
    this.#topics.set("seats", { kind: "seats" });
  }

  /** Handles a key that an ending session has released. In a transaction, the keys precede their session. */
  #release(key: string, nextSession: string | undefined): void {
    const holder = this.kv.get(key)?.session;
    if (holder === undefined || holder === nextSession) return;
    const session = this.sessions.get(holder);
    if (session?.ending && session.lockDelayMs > 0)
      this.#delayed.push({ key, lockDelayMs: session.lockDelayMs });
  }

  #storedRevision(parts: KeyParts): number {
    switch (parts.kind) {
      case "node":
        return this.catalog.nodes.get(fold(parts.node))?.modifyIndex ?? 0;
      case "live":
        return this.catalog.liveness.get(fold(parts.node))?.revision ?? 0;
      case "server":
        return this.servers.revisionOf(parts.id);
      case "seats":
        return this.seats?.revision ?? 0;
      case "service":
        return this.catalog.services.get(fold(parts.node))?.get(parts.id)?.modifyIndex ?? 0;
      case "check":
        return this.catalog.checks.get(fold(parts.node))?.get(parts.id)?.modifyIndex ?? 0;
      case "kv":
        return this.kv.get(parts.key)?.modifyIndex ?? 0;
      case "session":
        return this.sessions.get(parts.id)?.modifyIndex ?? 0;
      case "kvVersion":
        return this.history.stored(parts.key, parts.name)?.revision ?? 0;
      case "historyCut":
        return this.history.cutRevision(parts.name);
      case "historyRule":
        return this.history.ruleRevision(parts.prefix);
      case "kvTtl":
        return this.kv.times.revisionOf(parts.id);
      case "sessionTtl":
        return this.sessions.ttlRevision(parts.id);
      case "event":
        return this.events.get(parts.id)?.modifyIndex ?? 0;
      case "query":
        return this.queries.get(parts.id)?.modifyIndex ?? 0;
      case "coordinate":
        return this.coordinates.get(parts.node, parts.segment)?.modifyIndex ?? 0;
      case "serviceRanges":
      case "serviceAddress":
        return this.addresses.revisionOf(parts);
      case "publicAddress":
        return this.publicAddresses.revisionOf(parts.id);
      case "acl":
        return this.acl.revisionOf(parts.key);
      case "network":
        return this.tenancy.revisionOf(parts.key);
      case "networkPolicy":
        return this.networkPolicies.get(parts.key)?.modifyIndex ?? 0;
      default:
        return parts satisfies never;
    }
  }
}

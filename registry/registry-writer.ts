/**
 * Implements RegistryWrites on top of a store. Each write resolves when it is durable and this process's registry has
 * applied it, so that clients read their own writes.
 */

import { randomUUID } from "node:crypto";
import type { Clock } from "../base/clock/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { Quota } from "../base/queue/index.ts";
import { tenantOfKey } from "../base/tenancy/index.ts";
import { type Compare, readAll, type Store, type Write } from "../store/index.ts";
import { CatalogWriter } from "./catalog/catalog-writer.ts";
import { encodeLive, withChangeTime } from "./catalog/change-time.ts";
import { syncCheck, syncCheckId } from "./catalog/sync-check.ts";
import { decodeCheck, decodeService, encodeCheck, encodeService } from "./codec.ts";
import { writeCoordinate } from "./coordinate/coordinate-writer.ts";
import { eventsMax } from "./event/event-limits.ts";
import type { EventWriter } from "./event/event-writer.ts";
import type { HistoryRule } from "./history/history-model.ts";
import { withHistory } from "./history/history-store.ts";
import type { HistoryWriter } from "./history/history-writer.ts";
import { checkKey, liveKey, nodeChecksPrefix, nodeServicesPrefix, serviceKey } from "./keys.ts";
import { KvWriter, kvValueBytesMax } from "./kv/kv-writer.ts";
import {
  type CheckRecord,
  type CheckStatus,
  type CoordinateRecord,
  type EventEntry,
  type EventRecord,
  livenessCheckId,
  type NodeRecord,
  type QueryRecord,
  type ServiceRecord,
  type SessionEntry,
} from "./model.ts";
import { applied } from "./own-write.ts";
import { queriesMax } from "./query/query-rules.ts";
import type { QueryWriter } from "./query/query-writer.ts";
import type { RegistryReads } from "./reads.ts";
import type { SessionSpec } from "./session/plan-session.ts";
import { SessionWriter, sessionsMax } from "./session/session-writer.ts";
import type { SnapshotRecord } from "./snapshot/snapshot-records.ts";
import type { SnapshotWriter } from "./snapshot/snapshot-writer.ts";
import type { Growth } from "./tenancy/growth.ts";
import type { QuotaTurns } from "./tenancy/quota-turns.ts";
import type { TxnAnswer, TxnOperation } from "./txn/txn-model.ts";
import type { TxnWriter } from "./txn/txn-writer.ts";
import { offersRelay, type RelayList, writeRelayList } from "./wireguard/relay-list.ts";
import { writeQueue } from "./write-queue.ts";
import type { KvPutOptions, KvWriteResult, NodeSync, RegistryWrites, WriteResult } from "./writes.ts";

export interface RegistryWriterOptions {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly clock: Clock;
  /** Generates ids of sessions, events and queries. Default: random UUIDs. */
  readonly newId?: () => string;
  readonly kvValueBytesMax?: number;
  readonly sessionsMax?: number;
  /** Called when a transaction has changed a check, which is how external programs report their results. */
  readonly onCheckWritten?: (before: CheckRecord, after: CheckRecord) => void;
}

export class RegistryWriter implements RegistryWrites {
  readonly #store: Store;
  readonly #registry: RegistryReads;
  readonly #clock: Clock;
  readonly #catalog: CatalogWriter;
  readonly #kv: KvWriter;
  readonly #sessions: SessionWriter;
  /** Most fabrics never need these five, so their code loads at the first use. */
  readonly #events: () => Promise<EventWriter>;
  readonly #queries: () => Promise<QueryWriter>;
  readonly #txns: () => Promise<TxnWriter>;
  readonly #snapshots: () => Promise<SnapshotWriter>;
  readonly #history: () => Promise<HistoryWriter>;
  readonly #onCheckWritten: RegistryWriterOptions["onCheckWritten"];
  readonly #perNode = writeQueue();
  readonly #ruleWrites = writeQueue();
  readonly #sessionQuota: Quota;
  readonly #eventQuota = new Quota(eventsMax, () => this.#registry.events().length, writeQueue());
  readonly #queryQuota = new Quota(queriesMax, () => this.#registry.queries().length, writeQueue());
  #quotaTurns: Promise<QuotaTurns> | undefined;

  constructor(options: RegistryWriterOptions) {
    this.#store = options.store;
    this.#registry = options.registry;
    this.#clock = options.clock;
    this.#onCheckWritten = options.onCheckWritten;
    this.#catalog = new CatalogWriter(options.store, options.registry, options.clock);
    const keeping = withHistory(options.store, options.registry, options.clock);
    const valueBytesMax = options.kvValueBytesMax ?? kvValueBytesMax;
    this.#kv = new KvWriter(keeping, options.registry, options.clock, valueBytesMax);
    let txns: Promise<TxnWriter> | undefined;
    this.#txns = () =>
      (txns ??= import("./txn/txn-writer.ts").then(
        ({ TxnWriter }) => new TxnWriter(keeping, options.registry, options.clock, valueBytesMax),
      ));
    this.#history = async () =>
      new (await import("./history/history-writer.ts")).HistoryWriter(options.store, options.registry);
    this.#snapshots = async () =>
      new (await import("./snapshot/snapshot-writer.ts")).SnapshotWriter(options.store, options.registry);
    const newId = options.newId ?? randomUUID;
    const sessions = options.sessionsMax ?? sessionsMax;
    this.#sessions = new SessionWriter(keeping, options.registry, options.clock, newId, sessions);
    this.#sessionQuota = new Quota(sessions, () => this.#registry.status().sessions, writeQueue());
    this.#queries = async () =>
      new (await import("./query/query-writer.ts")).QueryWriter(options.store, options.registry, newId);
    this.#events = async () =>
      new (await import("./event/event-writer.ts")).EventWriter(options.store, options.registry, newId);
  }

  async upsertNode(node: NodeRecord): Promise<WriteResult> {
    return this.#seen(await this.#catalog.upsertNode(node));
  }

  async removeNode(node: string): Promise<WriteResult> {
    return this.#seen(await this.#catalog.removeNode(node));
  }

  async markRevoked(node: string): Promise<WriteResult> {
    return this.#seen(await this.#catalog.markRevoked(node));
  }

  relayList(): Promise<RelayList> {
    return this.#catalog.relayList();
  }

  /** Nodes that joined before the list was written are in the registry afterwards. Later ones join under the list. */
  async setRelayList(list: RelayList): Promise<void> {
    const write = writeRelayList(list, await this.#catalog.isRaised());
    await this.#seen(await this.#store.txn({ success: [write] }));
    for (const { name } of this.#registry.nodes().filter(offersRelay))
      await this.#seen(await this.#catalog.applyRelayList(name));
  }

  async syncNode(node: string, epoch: number, sync: NodeSync): Promise<WriteResult> {
    return this.#perNode.run(node, async () => {
      const stored = sync.full ? await this.#storedBytes(node) : this.#rememberedBytes(node, sync);
      const desired = desiredBytes(
        node,
        sync.full ? withStoredTags(node, sync, stored) : sync,
        stored,
        this.#clock.wallMs(),
      );
      const writes: Write[] = [];
      for (const [key, value] of desired)
        if (!same(stored.get(key), value)) writes.push({ op: "put", key, value });
      const removed = sync.full ? [...stored.keys()] : removedKeys(node, sync);
      // Checks sort before services, so that no check refers to a deleted service. The sync check hides the outdated
      // records, so it is deleted last.
      const last = checkKey(node, syncCheckId);
      for (const key of removed.sort().sort((a, b) => Number(a === last) - Number(b === last)))
        if (!desired.has(key) && stored.has(key)) writes.push({ op: "delete", key });
      return this.#seen(await this.#catalog.writeBelow(node, epoch, writes));
    });
  }

  async registerService(service: ServiceRecord, checks: readonly CheckRecord[] = []): Promise<WriteResult> {
    return this.#put(service.node, { full: false, services: [service], checks });
  }

  async deregisterService(node: string, id: string): Promise<WriteResult> {
    const checks = this.#registry.checksOfNode(node, id);
    const keys = [...checks.map((check) => checkKey(node, check.id)), serviceKey(node, id)];
    return this.#seen(await this.#catalog.remove(keys.map((key) => ({ op: "delete", key }))));
  }

  async registerCheck(check: CheckRecord): Promise<WriteResult> {
    const { node, serviceId } = check;
    const known = serviceId === "" || this.#registry.serviceOfNode(node, serviceId) !== undefined;
    if (!known) throw notFound("REGISTRY_SERVICE_NOT_FOUND", `register check "${check.id}"`, node, serviceId);
    return this.#put(node, { full: false, services: [], checks: [check] });
  }

  async deregisterCheck(node: string, id: string): Promise<WriteResult> {
    return this.#seen(await this.#catalog.remove([{ op: "delete", key: checkKey(node, id) }]));
  }

  async updateCheck(node: string, id: string, status: CheckStatus, output: string): Promise<WriteResult> {
    const stored = this.#registry.checkOfNode(node, id);
    if (!stored) throw notFound("REGISTRY_CHECK_NOT_FOUND", "update check", node, id);
    return this.#put(node, { full: false, services: [], checks: [{ ...stored, status, output }] });
  }

  async setLive(node: string, lease: string, pulse?: string, awaitsSync = false): Promise<WriteResult> {
    const isLive = this.#registry.isLive(node);
    const sinceMs = isLive
      ? this.#registry.checkOfNode(node, livenessCheckId)?.changedAtMs
      : this.#clock.wallMs();
    const put: Write = { op: "put", key: liveKey(node), value: encodeLive({ sinceMs, pulse }), lease };
    if (awaitsSync && !isLive && this.#registry.servicesOfNode(node).length > 0) {
      const value = encodeCheck(withChangeTime(syncCheck(node), undefined, this.#clock.wallMs()));
      const hide: Write = { op: "put", key: checkKey(node, syncCheckId), value };
      // In the node's queue, so that a sync that arrives meanwhile finds the check.
      const result = await this.#perNode.run(node, () => this.#catalog.writeIfDown(node, [hide, put]));
      if (result.changed) return this.#seen(result);
    }
    return this.#seen(await this.#catalog.writeBelow(node, undefined, [put]));
  }

  async clearLive(node: string): Promise<WriteResult> {
    return this.#seen(await this.#catalog.remove([{ op: "delete", key: liveKey(node) }]));
  }

  withinQuotas<T>(growth: Growth, task: () => Promise<T>): Promise<T> {
    if (this.#registry.acl.tenants.size === 0) return task();
    this.#quotaTurns ??= import("./tenancy/quota-turns.ts").then(
      ({ QuotaTurns }) => new QuotaTurns(this.#registry),
    );
    return this.#quotaTurns.then((turns) => turns.run(growth, task));
  }

  kvPut(key: string, value: Uint8Array, options: KvPutOptions = {}): Promise<KvWriteResult> {
    const put = async () => this.#seen(await this.#kv.put(key, value, options));
    return tenantOfKey(key, this.#registry.acl.tenants)
      ? this.withinQuotas({ keys: [{ key, value }] }, put)
      : put();
  }

  async kvDelete(key: string, options: { readonly cas?: number } = {}): Promise<KvWriteResult> {
    return this.#seen(await this.#kv.delete(key, options.cas));
  }

  async restoreSnapshot(records: readonly SnapshotRecord[]): Promise<WriteResult> {
    return this.#seen({ revision: await (await this.#snapshots()).restore(records), changed: true });
  }

  async putHistoryRule(rule: HistoryRule): Promise<WriteResult> {
    return this.#ruleWrites.run("a history rule", async () =>
      this.#seen({ revision: await (await this.#history()).put(rule), changed: true }),
    );
  }

  async deleteHistoryRule(prefix: string): Promise<WriteResult> {
    return this.#seen({ revision: await (await this.#history()).delete(prefix), changed: true });
  }

  async expireKey(lease: string): Promise<void> {
    await this.#seen({ revision: (await this.#kv.endTtl(lease)) ?? 0 });
  }

  async kvDeleteTree(prefix: string): Promise<KvWriteResult> {
    return this.#seen(await this.#kv.deleteTree(prefix));
  }

  async txn(operations: readonly TxnOperation[], authorize?: () => void): Promise<TxnAnswer> {
    const stored = ({ node, id }: CheckRecord) => this.#registry.checkOfNode(node, id);
    const checks = operations.flatMap(
      (each) => (each.kind === "check" && each.verb !== "get" && stored(each.record)) || [],
    );
    const txns = await this.#txns();
    const keys = txns.keysOfTenants(operations, authorize);
    const run = async () => this.#seen(await txns.run(operations, authorize));
    const answer = await (keys.length > 0 ? this.withinQuotas({ keys }, run) : run());
    for (const before of new Set(checks)) {
      const after = stored(before);
      if (after && after !== before) this.#onCheckWritten?.(before, after);
    }
    return answer;
  }

  async staleTxn(operations: readonly TxnOperation[], authorize?: () => void): Promise<TxnAnswer> {
    return (await this.#txns()).read(operations, authorize);
  }

  async createSession(spec: SessionSpec): Promise<string> {
    return this.#sessionQuota.run(async () => (await this.#seen(await this.#sessions.create(spec))).id);
  }

  async createSessionIf(spec: SessionSpec, onlyIf: readonly Compare[]): Promise<string | undefined> {
    return this.#sessionQuota.run(async () => {
      const created = await this.#sessions.createIf(spec, onlyIf);
      return created && (await this.#seen(created)).id;
    });
  }

  renewSession(id: string): Promise<SessionEntry> {
    return this.#sessions.renew(id);
  }

  async endSession(id: string): Promise<void> {
    await this.#seen({ revision: (await this.#sessions.end(id)) ?? 0 });
  }

  async fireEvent(event: Omit<EventRecord, "id">): Promise<EventEntry> {
    return this.#eventQuota.run(
      async () => (await this.#seen(await (await this.#events()).fire(event))).event,
    );
  }

  /** @param id of a deleted query that is restored */
  async createQuery(query: Omit<QueryRecord, "id">, id?: string): Promise<string> {
    return this.#queryQuota.run(
      async () => (await this.#seen(await (await this.#queries()).create(query, id))).id,
    );
  }

  async updateQuery(id: string, query: Omit<QueryRecord, "id">): Promise<void> {
    await this.#seen({ revision: await (await this.#queries()).update(id, query) });
  }

  async deleteQuery(id: string): Promise<void> {
    await this.#seen({ revision: await (await this.#queries()).delete(id) });
  }

  async putCoordinate(coordinate: CoordinateRecord): Promise<WriteResult> {
    const node = this.#registry.node(coordinate.node)?.name ?? coordinate.node;
    return this.#perNode.run(node, async () =>
      this.#seen(await writeCoordinate(this.#catalog, this.#registry, coordinate)),
    );
  }

  async #put(node: string, sync: NodeSync): Promise<WriteResult> {
    return this.#perNode.run(node, async () => {
      const stored = this.#rememberedBytes(node, sync);
      const writes: Write[] = [];
      for (const [key, value] of desiredBytes(node, sync, stored, this.#clock.wallMs()))
        if (!same(stored.get(key), value)) writes.push({ op: "put", key, value });
      return this.#seen(await this.#catalog.writeBelow(node, undefined, writes));
    });
  }

  async #seen<T extends { readonly revision: number }>(result: T): Promise<T> {
    await applied(this.#registry, this.#clock, result.revision);
    return result;
  }

  /** Includes only entries that the change names, because a node may have thousands of others. */
  #rememberedBytes(node: string, { services, checks, removedServices = [], removedChecks = [] }: NodeSync) {
    const stored = new Map<string, Uint8Array>();
    for (const id of [...services.map((service) => service.id), ...removedServices]) {
      const service = this.#registry.serviceOfNode(node, id);
      if (service) stored.set(serviceKey(node, id), encodeService(service));
    }
    for (const id of [...checks.map((check) => check.id), ...removedChecks]) {
      const check = this.#registry.checkOfNode(node, id);
      if (check) stored.set(checkKey(node, id), encodeCheck(check));
    }
    return stored;
  }

  async #storedBytes(node: string): Promise<Map<string, Uint8Array>> {
    const { items } = await readAll(this.#store, [nodeServicesPrefix(node), nodeChecksPrefix(node)]);
    return new Map(items.map((item) => [item.key, item.value]));
  }
}

/** Services precede checks, so that a check never enters the catalog before its service. */
/**
 * Follows Consul's `EnableTagOverride`: the catalog's tags outlast a full sync. A changed registration arrives as a delta, and
 * replaces them.
 */
function withStoredTags(node: string, sync: NodeSync, stored: ReadonlyMap<string, Uint8Array>): NodeSync {
  const tagsById = new Map<string, readonly string[]>();
  for (const { id, name, enableTagOverride } of sync.services) {
    const bytes = enableTagOverride ? stored.get(serviceKey(node, id)) : undefined;
    const current = bytes && decodeService(bytes);
    if (current?.name === name) tagsById.set(id, current.tags);
  }
  if (tagsById.size === 0) return sync;
  return {
    ...sync,
    services: sync.services.map((each) => ({ ...each, tags: tagsById.get(each.id) ?? each.tags })),
    checks: sync.checks.map((each) => ({
      ...each,
      serviceTags: tagsById.get(each.serviceId) ?? each.serviceTags,
    })),
  };
}

function desiredBytes(
  node: string,
  sync: NodeSync,
  stored: ReadonlyMap<string, Uint8Array>,
  nowMs: number,
): Map<string, Uint8Array> {
  const desired = new Map<string, Uint8Array>();
  for (const service of sync.services)
    desired.set(serviceKey(node, service.id), encodeService({ ...service, node }));
  for (const check of sync.checks) {
    const key = checkKey(node, check.id);
    const before = stored.get(key);
    desired.set(key, encodeCheck(withChangeTime({ ...check, node }, before && decodeCheck(before), nowMs)));
  }
  return desired;
}

function removedKeys(node: string, sync: NodeSync): string[] {
  return [
    ...(sync.removedServices ?? []).map((id) => serviceKey(node, id)),
    ...(sync.removedChecks ?? []).map((id) => checkKey(node, id)),
  ];
}

function same(a: Uint8Array | undefined, b: Uint8Array): boolean {
  return a !== undefined && Buffer.compare(a, b) === 0;
}

function notFound(
  code: "REGISTRY_SERVICE_NOT_FOUND" | "REGISTRY_CHECK_NOT_FOUND",
  action: string,
  node: string,
  id: string,
): FabricError {
  return new FabricError(code, `${action}: node "${node}" has no "${id}"; register it first`, {
    details: { node, id },
  });
}

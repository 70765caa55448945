/**
 * A store in etcd that continues an embedded one: it converts revisions and lease ids in both directions (origins.ts). A
 * store that began in etcd is used without this layer.
 */
import { create } from "@bufbuild/protobuf";
import { FabricError } from "../../../base/errors/index.ts";
import type {
  Lease,
  Operation,
  OperationResult,
  RangeOptions,
  RangeResult,
  Replacement,
  Store,
  StoreEvent,
  StoreMember,
  Txn,
  TxnResult,
  WatchBatch,
} from "../../store.ts";
import { calls } from "../calls.ts";
import { connectionOf, type EtcdStoreOptions } from "../connection.ts";
import { EtcdStore } from "../etcd-store.ts";
import { type KeyValue, RangeRequestSchema } from "../proto/gen/etcd_pb.ts";
import { type OriginRecord, Origins } from "./origins.ts";

/** A record has at most about 256 KB. */
const recordsPerPage = 200n;

/** Opens the store under the prefix, whether it began in etcd or was moved there. @throws as `EtcdStore.open` does */
export async function openEtcdStore(options: EtcdStoreOptions): Promise<Store> {
  const store = await EtcdStore.open(options);
  try {
    return store.isMoved ? new ContinuedStore(store, await readOrigins(options)) : store;
  } catch (error) {
    await store.close();
    throw error;
  }
}

export class ContinuedStore implements Store {
  readonly id: string;
  readonly #etcd: EtcdStore;
  readonly #origins: Origins;

  constructor(etcd: EtcdStore, origins: Origins) {
    this.id = etcd.id;
    this.#etcd = etcd;
    this.#origins = origins;
  }

  async range(prefix: string, options?: RangeOptions): Promise<RangeResult> {
    const origins = this.#origins;
    const { revision, items, more } = await this.#etcd.range(prefix, options);
    return { revision: origins.revision(revision), items: items.map((item) => origins.item(item)), more };
  }

  async txn({ compare = [], success, failure = [], ...options }: Txn): Promise<TxnResult> {
    const origins = this.#origins;
    const { revision, succeeded, results } = await this.#etcd.txn({
      ...options,
      compare: compare.map((each) => origins.etcdCompare(each)),
      success: success.map((operation) => this.#etcdOperation(operation)),
      failure: failure.map((operation) => this.#etcdOperation(operation)),
    });
    return {
      revision: origins.revision(revision),
      succeeded,
      results: results.map((result) => this.#result(result)),
    };
  }

  async replace({ items, replaces }: Replacement): Promise<number> {
    const origins = this.#origins;
    return origins.revision(
      await this.#etcd.replace({ items, replaces: (item) => replaces(origins.item(item)) }),
    );
  }

  async *watch(prefix: string, fromRevision: number, signal: AbortSignal): AsyncGenerator<WatchBatch> {
    const origins = this.#origins;
    for await (const { revision, events } of this.#etcd.watch(
      prefix,
      origins.etcdRevision(fromRevision),
      signal,
    ))
      yield { revision: origins.revision(revision), events: events.map((event) => this.#event(event)) };
  }

  grantLease(ttlMs: number): Promise<Lease> {
    return this.#etcd.grantLease(ttlMs);
  }

  keepAlive(lease: string): Promise<void> {
    return this.#etcd.keepAlive(this.#origins.etcdLease(lease));
  }

  revokeLease(lease: string): Promise<void> {
    return this.#etcd.revokeLease(this.#origins.etcdLease(lease));
  }

  members(timeoutMs: number): Promise<readonly StoreMember[]> {
    return this.#etcd.members(timeoutMs);
  }

  seal(level: number): Promise<void> {
    return this.#etcd.seal(level);
  }

  close(): Promise<void> {
    return this.#etcd.close();
  }

  #etcdOperation(operation: Operation): Operation {
    if (operation.op !== "put" || operation.lease === undefined) return operation;
    return { ...operation, lease: this.#origins.etcdLease(operation.lease) };
  }

  #result(result: OperationResult): OperationResult {
    const origins = this.#origins;
    if (result.op === "put" && result.previous) return { op: "put", previous: origins.item(result.previous) };
    if (result.op === "get" && result.item) return { op: "get", item: origins.item(result.item) };
    if (result.op === "range") return { op: "range", items: result.items.map((item) => origins.item(item)) };
    return result;
  }

  #event(event: StoreEvent): StoreEvent {
    return event.kind === "put"
      ? { ...event, item: this.#origins.item(event.item) }
      : { ...event, modRevision: this.#origins.revision(event.modRevision) };
  }
}

/** @throws STORE_CORRUPT if a record is missing or damaged, and errors of the calls */
async function readOrigins(options: EtcdStoreOptions): Promise<Origins> {
  const { space, connect } = connectionOf(options);
  const action = `open store "${space.prefix}"`;
  const damaged = (cause?: unknown) =>
    new FabricError(
      "STORE_CORRUPT",
      `${action}: its records ${space.prefix}origins/ are incomplete or damaged; restore a backup into an empty store`,
      { cause, details: { prefix: space.prefix } },
    );
  const origins = new Origins();
  let count = 0;
  const add = ({ key, value, modRevision }: KeyValue) => {
    if (Buffer.compare(key, space.origin(count++)) !== 0) throw damaged();
    try {
      origins.add(JSON.parse(Buffer.from(value).toString()) as OriginRecord, Number(modRevision));
    } catch (cause) {
      throw damaged(cause);
    }
  };
  const cluster = connect();
  try {
    for (let more = true; more;) {
      const span = { ...space.origins(), key: space.origin(count), limit: recordsPerPage };
      const request = create(RangeRequestSchema, span);
      const page = await cluster.call(calls.range, request, { action, repeatable: true, isLong: true });
      for (const kv of page.kvs) add(kv);
      more = page.more;
    }
  } finally {
    await cluster.close();
  }
  if (origins.sealedAt === 0) throw damaged();
  return origins;
}

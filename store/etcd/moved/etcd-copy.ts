/**
 * Copies states of the embedded store into etcd. Each round writes the difference to the state of the round before.
 *
 * Always holds:
 * - The store's record marks the copy as unfinished, so no server opens it. Every transaction compares that record, so a
 *   late write of an earlier attempt changes nothing.
 * - A changed key is deleted and then created, together with its origin. Its revisions in etcd are then those of that record.
 * - After a round, each lease ends in etcd no earlier than in the copied state. At the seal, none has ended.
 *
 * Cost: one pass over both states per round, and one transaction per 127 keys.
 */
import { randomUUID } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { emptyState, type StoreState } from "../../core/state.ts";
import { levelIn, levelKey } from "../../level.ts";
import type { Lease, Store, StoreItem } from "../../store.ts";
import { calls } from "../calls.ts";
import type { Cluster } from "../cluster.ts";
import { type Connection, connectionOf, type EtcdStoreOptions } from "../connection.ts";
import { EtcdStore } from "../etcd-store.ts";
import { claimForMove } from "../identity.ts";
import { LeaseStream } from "../lease-stream.ts";
import {
  LeaseGrantRequestSchema,
  LeaseRevokeRequestSchema,
  type RequestOp,
  TxnRequestSchema,
} from "../proto/gen/etcd_pb.ts";
import { deleteRequest, putRequest, wireCompare } from "../txn-plan.ts";
import { ContinuedStore } from "./continued-store.ts";
import { type OriginRecord, Origins } from "./origins.ts";

const action = "copy the store to etcd";
/** etcd accepts 128 operations and 1.5 MiB by default. One operation is the origin, and one value may have 1 MiB. */
const txnKeysMax = 127;
const txnBytesMax = 256 * 1024;
const leasesPerRecord = 2000;
/** Calls in flight. etcd syncs concurrent ones together. */
const txnsInFlight = 4;
const leaseCallsInFlight = 128;

interface CopiedLease {
  readonly etcdId: bigint;
  readonly ttlMs: number;
  /** When the last grant or renewal was sent. */
  renewedAtMs: number;
}

export class EtcdCopy {
  /** Identifies this attempt in the store's record and in the file that replaces the embedded store. */
  readonly move = randomUUID();
  readonly #options: EtcdStoreOptions;
  readonly #connection: Connection;
  readonly #cluster: Cluster;
  readonly #leaseStream: LeaseStream;
  readonly #origins = new Origins();
  readonly #leases = new Map<string, CopiedLease>();
  #items: readonly StoreItem[] = [];
  #state = emptyState;
  #records = 0;
  #claimedAt = 0;
  #isClosed = false;

  constructor(options: EtcdStoreOptions) {
    this.#options = options;
    this.#connection = connectionOf(options);
    this.#cluster = this.#connection.connect();
    this.#leaseStream = new LeaseStream(this.#cluster, this.#connection.clock);
  }

  /**
   * Removes an unfinished copy of the same store, and copies the keys without a lease. Leases would end in etcd while a
   * large store is copied. @throws STORE_MOVE_REFUSED, and errors of the calls
   */
  async begin(id: string, state: StoreState): Promise<void> {
    await this.#cluster.connected();
    const origin = { move: this.move, level: levelIn(state.items.get(levelKey)?.value) };
    this.#claimedAt = await claimForMove(this.#cluster, this.#connection.space, id, origin);
    this.#items = state.items.prefix("").filter(({ lease }) => lease === undefined);
    await this.#create(this.#items);
  }

  /** @param renewed the leases that were kept alive since the previous round */
  async catchUp(state: StoreState, renewed: ReadonlySet<string>): Promise<void> {
    const { space } = this.#connection;
    const regranted = await this.#copyLeases(state, renewed);
    const items = state.items.prefix("");
    const { outdated, missing } = difference(this.#items, items, regranted);
    await this.#inParallel(batchesOf(outdated), txnsInFlight, async (batch) => {
      await this.#write(batch.map(({ key }) => deleteRequest({ key: space.key(key) })));
    });
    await this.#create(missing);
    const ended = [...this.#leases].filter(([id]) => !state.leases.get(id));
    await this.#inParallel(ended, leaseCallsInFlight, ([id, { etcdId }]) => this.#revoke(id, etcdId));
    this.#items = items;
    this.#state = state;
  }

  /** Ends the copy at the state of the last round. @throws STORE_UNAVAILABLE if etcd may have ended a lease before */
  async seal(): Promise<void> {
    await this.#write([], { revision: this.#state.revision });
    const nowMs = this.#connection.clock.monotonicMs();
    if (this.#leases.values().every(({ renewedAtMs, ttlMs }) => nowMs < renewedAtMs + ttlMs)) return;
    throw new FabricError(
      "STORE_UNAVAILABLE",
      `${action}: etcd was too slow to keep a lease alive; try again under less load`,
    );
  }

  /** Makes the sealed copy the store. Its watches can start right after the copied state. @throws as `EtcdStore.open` does */
  async open(): Promise<Store> {
    const options = { ...this.#options, move: this.move, historyAfter: this.#origins.sealedAt };
    return new ContinuedStore(await EtcdStore.open(options), this.#origins);
  }

  /** Ends a round that is in progress. `open` still works. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#leaseStream.close();
    await this.#cluster.close();
  }

  /** Returns the leases that etcd had ended, and has granted again without their keys. */
  async #copyLeases(state: StoreState, renewed: ReadonlySet<string>): Promise<ReadonlySet<string>> {
    const nowMs = this.#connection.clock.monotonicMs();
    const due = state.leases.prefix("").filter(({ id }) => {
      const copied = this.#leases.get(id);
      return !copied || renewed.has(id) || nowMs > copied.renewedAtMs + copied.ttlMs / 2;
    });
    const regranted = new Set<string>();
    const granted: [id: string, etcdId: string][] = [];
    await this.#inParallel(due, leaseCallsInFlight, async (lease) => {
      const copied = this.#leases.get(lease.id);
      if (copied && (await this.#renew(copied))) return;
      if (copied) regranted.add(lease.id);
      granted.push([lease.id, `${await this.#grant(lease)}`]);
    });
    for (let start = 0; start < granted.length; start += leasesPerRecord)
      await this.#write([], { leases: granted.slice(start, start + leasesPerRecord) });
    return regranted;
  }

  async #grant(lease: Lease): Promise<bigint> {
    const renewedAtMs = this.#connection.clock.monotonicMs();
    const request = create(LeaseGrantRequestSchema, { ttl: BigInt(Math.ceil(lease.ttlMs / 1000)) });
    const { id, ttl } = await this.#cluster.call(calls.leaseGrant, request, { action, repeatable: true });
    this.#leases.set(lease.id, { etcdId: id, ttlMs: Number(ttl) * 1000, renewedAtMs });
    return id;
  }

  /** Returns false if the lease has ended in etcd. */
  async #renew(lease: CopiedLease): Promise<boolean> {
    const { clock, etcdLimits } = this.#connection;
    lease.renewedAtMs = clock.monotonicMs();
    const ttl = await this.#cluster.onSomeMember(action, etcdLimits.requestTimeoutMs, (member, time) =>
      this.#leaseStream.keepAlive(member, lease.etcdId, time.attemptMs),
    );
    return ttl > 0;
  }

  async #revoke(id: string, etcdId: bigint): Promise<void> {
    const request = create(LeaseRevokeRequestSchema, { id: etcdId });
    try {
      await this.#cluster.call(calls.leaseRevoke, request, { action, repeatable: true });
    } catch (error) {
      if (!isFabricError(error, "STORE_LEASE_NOT_FOUND")) throw error;
    }
    this.#leases.delete(id);
  }

  #create(items: readonly StoreItem[]): Promise<void> {
    const { space } = this.#connection;
    const put = ({ key, value, lease }: StoreItem) =>
      putRequest(space.key(key), value, lease && this.#origins.etcdLease(lease));
    return this.#inParallel(batchesOf(items), txnsInFlight, (batch) =>
      this.#write(batch.map(put), {
        keys: batch.map((item) => [item.key, item.createRevision, item.modRevision, item.version]),
      }),
    );
  }

  async #write(writes: readonly RequestOp[], record?: OriginRecord): Promise<void> {
    const { space } = this.#connection;
    const origin = record && putRequest(space.origin(this.#records++), Buffer.from(JSON.stringify(record)));
    const request = create(TxnRequestSchema, {
      compare: [wireCompare(space.storeKey, { modRevision: this.#claimedAt })],
      success: origin ? [...writes, origin] : [...writes],
    });
    const { succeeded, header } = await this.#cluster.call(calls.txn, request, { action, repeatable: false });
    if (!succeeded)
      throw new FabricError(
        "STORE_MOVE_REFUSED",
        `${action}: another process changed ${space.prefix}store in etcd; use an etcd that nothing else uses`,
      );
    if (record) this.#origins.add(record, Number(header?.revision));
  }

  async #inParallel<T>(tasks: readonly T[], width: number, run: (task: T) => Promise<void>): Promise<void> {
    const queue = tasks.values();
    const work = async () => {
      for (const task of queue) {
        if (this.#isClosed) throw new FabricError("STORE_CLOSED", `${action}: the move has ended`);
        await run(task);
      }
    };
    await Promise.all(Array.from({ length: Math.min(width, tasks.length) }, work));
  }
}

/** Compares two lists in key order. States share their unchanged items, and a changed key is in both results. */
function difference(before: readonly StoreItem[], after: readonly StoreItem[], leases: ReadonlySet<string>) {
  const outdated: StoreItem[] = [];
  const missing: StoreItem[] = [];
  let index = 0;
  for (const item of after) {
    let isCopied = false;
    for (let old = before[index]; old && (old === item || old.key <= item.key); old = before[++index]) {
      isCopied = old === item && !leases.has(item.lease ?? "");
      if (!isCopied) outdated.push(old);
    }
    if (!isCopied) missing.push(item);
  }
  return { outdated: outdated.concat(before.slice(index)), missing };
}

function batchesOf(items: readonly StoreItem[]): readonly (readonly StoreItem[])[] {
  const batches: StoreItem[][] = [];
  let bytes = 0;
  for (const item of items) {
    // The key is also in the origin, where JSON takes up to six bytes per code unit.
    const size = item.value.length + item.key.length * 9;
    const batch = batches.at(-1);
    bytes += size;
    if (batch && batch.length < txnKeysMax && bytes <= txnBytesMax) batch.push(item);
    else {
      batches.push([item]);
      bytes = size;
    }
  }
  return batches;
}

/**
 * Lets concurrent writes of different keys share one transaction of a shared store, which costs little more than a
 * transaction for one key (docs/internals/invariants.md#write-groups). A write is sent at once if no other is in
 * flight or waiting. Otherwise it joins the next group, which has the comparisons and the operations of all its writes.
 *
 * Always holds:
 * - No write touches a key that another write of its group compares or writes, so any order of them explains the result.
 * - A group creates no key, so no two keys get the same CreateIndex from it.
 * - A write is sent again only if its group certainly wrote nothing. It is then sent alone, and gets its own result.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { Compare, Store, Txn, TxnResult } from "../../store/index.ts";
import { kvKey } from "../keys.ts";
import type { RegistryReads } from "../reads.ts";

export const groupLimits = {
  /** Concurrent writes of keys that share one transaction. */
  groupWritesMax: 64,
  /** Comparisons of these writes, including those of their tokens. etcd allows 128, and the store adds its own. */
  groupComparesMax: 120,
  /** Size of their keys and values. */
  groupBytesMax: 128 * 1024,
  /** Size of a key with its value above which a write gets a transaction of its own. */
  groupWriteBytesMax: 16 * 1024,
  /** Maximum time that a write waits for the previous group. */
  groupWaitMaxMs: 50,
  /** The part of that time in which a group waits for the writers of the previous one to return. */
  groupLingerMaxMs: 5,
} as const;

interface Waiting {
  readonly key: string;
  readonly txn: Txn;
  resolve(result: TxnResult | Promise<TxnResult>): void;
  reject(error: unknown): void;
}

interface Group {
  readonly writes: Map<string, Waiting>;
  /** Writes with the same token have the same objects as comparisons, so these count once. */
  readonly compare: Set<Compare>;
  readonly timer: Timer;
  bytes: number;
  /** Set once the previous group has ended: the number of writes at which this one is sent, and its time limit. */
  linger?: { readonly writes: number; readonly timer: Timer };
}

type Memory = Pick<RegistryReads, "kv" | "history" | "acl" | "isAlwaysCurrent">;

export class WriteGroups {
  readonly #store: Pick<Store, "txn">;
  readonly #registry: Memory;
  readonly #clock: Clock;
  /** The group that was sent last, until it ends. Earlier groups that are overdue hold up nothing. */
  #inFlight: readonly Waiting[] | undefined;
  #next: Group | undefined;

  constructor(store: Pick<Store, "txn">, registry: Memory, clock: Clock) {
    this.#store = store;
    this.#registry = registry;
    this.#clock = clock;
  }

  /** Like `Store.txn`, for a transaction that writes no other key than `key`. */
  txn(key: string, txn: Txn): Promise<TxnResult> {
    // The embedded store shares its commits itself, and gives each write its own revision.
    if (this.#registry.isAlwaysCurrent) return this.#store.txn(txn);
    const bytes = bytesOf(key, txn);
    if (bytes > groupLimits.groupWriteBytesMax || this.#next?.writes.has(key) || !this.#mayShare(key, txn))
      return this.#store.txn(txn);
    return new Promise((resolve, reject) => {
      const write = { key, txn, resolve, reject };
      if (this.#inFlight || this.#next) this.#join(write, bytes);
      else detach("write a group of keys", this.#send([write]));
    });
  }

  /** A write whose comparison fails would cost its whole group a round trip, so all must hold in memory. */
  #mayShare(key: string, { compare = [] }: Txn): boolean {
    const { history, acl } = this.#registry;
    const entry = this.#registry.kv(key);
    if (!entry || entry.session !== undefined || entry.lease !== undefined || history.ruleOf(key))
      return false;
    const storeKey = kvKey(key);
    return compare.every(
      (each) =>
        "modRevision" in each &&
        each.modRevision === (each.key === storeKey ? entry.modifyIndex : acl.revisionOf(each.key)),
    );
  }

  #join(write: Waiting, bytes: number): void {
    const { compare = [] } = write.txn;
    if (this.#next && !hasRoom(this.#next, compare.length, bytes)) this.#sendNext();
    this.#next ??= {
      writes: new Map(),
      compare: new Set(),
      timer: this.#clock.setTimer(groupLimits.groupWaitMaxMs, () => this.#sendNext()),
      bytes: 0,
    };
    this.#next.writes.set(write.key, write);
    for (const each of compare) this.#next.compare.add(each);
    this.#next.bytes += bytes;
    if (this.#next.writes.size === this.#next.linger?.writes) this.#sendNext();
  }

  #sendNext(): void {
    const group = this.#next;
    if (!group) return;
    this.#next = undefined;
    group.timer.cancel();
    group.linger?.timer.cancel();
    const writes: Waiting[] = [];
    // Memory may have changed during the wait.
    for (const write of group.writes.values())
      if (this.#mayShare(write.key, write.txn)) writes.push(write);
      else this.#sendAlone(write);
    if (writes.length > 0) detach("write a group of keys", this.#send(writes));
  }

  async #send(writes: readonly Waiting[]): Promise<void> {
    this.#inFlight = writes;
    const startMs = this.#clock.monotonicMs();
    const only = writes.length === 1 ? writes[0] : undefined;
    try {
      const result = await this.#store.txn(only?.txn ?? merged(writes));
      if (only) only.resolve(result);
      else if (result.succeeded) distribute(result, writes);
      else for (const write of writes) this.#sendAlone(write);
    } catch (error) {
      // Only a limit depends on the other writes. A store that is unavailable would make each write wait a second time.
      const isOwnError = only !== undefined || !isFabricError(error, "STORE_LIMIT");
      for (const write of writes)
        if (isOwnError) write.reject(error);
        else this.#sendAlone(write);
    }
    if (this.#inFlight !== writes) return;
    this.#inFlight = undefined;
    this.#linger(writes.length, this.#clock.monotonicMs() - startMs);
  }

  /**
   * Busy clients send their next write as soon as they have the result. If they just missed the next group, they would
   * wait a whole round trip, so that group waits up to half of one for them.
   */
  #linger(writers: number, roundTripMs: number): void {
    const group = this.#next;
    const lingerMs = Math.floor(Math.min(roundTripMs / 2, groupLimits.groupLingerMaxMs));
    if (!group || writers < 2 || lingerMs === 0) this.#sendNext();
    else {
      const timer = this.#clock.setTimer(lingerMs, () => this.#sendNext());
      group.linger = { writes: group.writes.size + writers, timer };
    }
  }

  #sendAlone({ txn, resolve }: Waiting): void {
    resolve(this.#store.txn(txn));
  }
}

function bytesOf(key: string, { success }: Txn): number {
  return success.reduce((sum, each) => sum + (each.op === "put" ? each.value.length : 0), key.length);
}

function hasRoom(group: Group, compares: number, bytes: number): boolean {
  return (
    group.writes.size < groupLimits.groupWritesMax &&
    group.compare.size + compares <= groupLimits.groupComparesMax &&
    group.bytes + bytes <= groupLimits.groupBytesMax
  );
}

function merged(writes: readonly Waiting[]): Txn {
  return {
    compare: [...new Set(writes.flatMap(({ txn }) => txn.compare ?? []))],
    success: writes.flatMap(({ txn }) => txn.success),
  };
}

/** Gives each write the results of its own operations. */
function distribute({ revision, results }: TxnResult, writes: readonly Waiting[]): void {
  let at = 0;
  for (const { txn, resolve } of writes) {
    resolve({ revision, succeeded: true, results: results.slice(at, at + txn.success.length) });
    at += txn.success.length;
  }
}

/**
 * An embedded store that can move to etcd while it is in use. In this order:
 *
 *   1. `copied`: etcd has a state of the store, and then what changed meanwhile, until little is left.
 *   2. `paused`: writes and lease calls wait, and no lease ends. Reads continue.
 *   3. `sealed`: etcd has the final state, but no server can open it.
 *   4. `switched`: one rename has replaced the store's file by a marker that names etcd.
 *   5. `opened`: the waiting calls and all watches continue in etcd.
 *
 * Always holds: the store contract, with the same id, revisions and leases. Before the rename SQLite is the store, and a
 * failure only ends the pause. After the rename SQLite is never written again. No call waits longer than `callWaitMs`.
 */
import { resolve } from "node:path";
import { type Clock, pause, systemClock, waitAtMost } from "../base/clock/index.ts";
import { detach } from "../base/defects/index.ts";
import { FabricError, isFabricError, messageOf } from "../base/errors/index.ts";
import { formatDuration } from "../base/text/index.ts";
import type { StoreOptions } from "./core/options.ts";
import { isReadOnly } from "./core/state.ts";
import { storeClosed } from "./core/state-store.ts";
import type { EtcdCopy } from "./etcd/moved/etcd-copy.ts";
import { etcdOptions } from "./open-store.ts";
import type { StoreLocation } from "./sqlite/move-marker.ts";
import type { SqliteStore } from "./sqlite/sqlite-store.ts";
import type {
  Lease,
  RangeOptions,
  RangeResult,
  Replacement,
  Store,
  StoreMember,
  Txn,
  TxnResult,
  WatchBatch,
} from "./store.ts";

export const moveLimits = {
  /** The pause begins after a round that took less than this, or after `roundsMax` rounds. */
  shortRoundMs: 200,
  roundsMax: 10,
  /** The move fails if the last round takes longer. */
  lastRoundMs: 3000,
  /** A call that the pause holds for longer fails with STORE_UNAVAILABLE. */
  callWaitMs: 4500,
  /** Delay between attempts to open etcd after the switch. */
  retryMs: 500,
} as const;

export type MoveStep = "copied" | "paused" | "sealed" | "switched" | "opened";

export interface MovableStoreOptions extends StoreOptions {
  /** Called after each step. */
  readonly onStep?: (step: MoveStep) => void;
  /** Called when etcd cannot be opened after the switch. The store keeps trying. */
  readonly onFailure?: (error: unknown) => void;
}

export class MovableStore implements Store {
  readonly id: string;
  readonly #embedded: SqliteStore;
  readonly #options: MovableStoreOptions;
  readonly #clock: Clock;
  readonly #ending = new AbortController();
  #current: Store;
  /** The last revision of the embedded store, once it has moved. */
  #movedAt = Number.POSITIVE_INFINITY;
  #moving: Promise<void> | undefined;
  #pause: PromiseWithResolvers<true> | undefined;
  /** During a move: the leases that were kept alive since its last round began. */
  #renewed: Set<string> | undefined;

  /** `options` also apply to the store in etcd. */
  constructor(embedded: SqliteStore, options: MovableStoreOptions = {}) {
    this.id = embedded.id;
    this.#embedded = embedded;
    this.#current = embedded;
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
  }

  /**
   * Moves the store to an etcd whose prefix is empty, or has an unfinished copy of this store. Calls during and after a move
   * get its result. If etcd fails after the switch, the call waits until etcd is back.
   * @throws STORE_MOVE_REFUSED, STORE_UNAVAILABLE, STORE_DENIED, STORE_LIMIT: SQLite is still the store. STORE_AMBIGUOUS: the
   * disk failed during the switch, and writes fail until a restart. STORE_CLOSED: the next start tells.
   */
  moveTo(target: StoreLocation): Promise<void> {
    this.#moving ??= this.#move(target).catch((error: unknown) => {
      if (!isFabricError(error, "STORE_AMBIGUOUS")) this.#moving = undefined;
      throw error;
    });
    return this.#moving;
  }

  range(prefix: string, options?: RangeOptions): Promise<RangeResult> {
    return this.#current.range(prefix, options);
  }

  txn(txn: Txn): Promise<TxnResult> {
    return this.#pause && !isReadOnly(txn) ? this.#later(() => this.txn(txn)) : this.#current.txn(txn);
  }

  replace(replacement: Replacement): Promise<number> {
    return this.#pause ? this.#later(() => this.replace(replacement)) : this.#current.replace(replacement);
  }

  watch(prefix: string, fromRevision: number, signal: AbortSignal): AsyncIterable<WatchBatch> {
    return (fromRevision > this.#movedAt ? this.#current : this.#embedded).watch(
      prefix,
      fromRevision,
      signal,
    );
  }

  grantLease(ttlMs: number): Promise<Lease> {
    return this.#pause ? this.#later(() => this.grantLease(ttlMs)) : this.#current.grantLease(ttlMs);
  }

  keepAlive(lease: string): Promise<void> {
    if (this.#pause) return this.#later(() => this.keepAlive(lease));
    this.#renewed?.add(lease);
    return this.#current.keepAlive(lease);
  }

  revokeLease(lease: string): Promise<void> {
    return this.#pause ? this.#later(() => this.revokeLease(lease)) : this.#current.revokeLease(lease);
  }

  /** Returns no members before the move. */
  async members(timeoutMs: number): Promise<readonly StoreMember[]> {
    return this.#current.members?.(timeoutMs) ?? [];
  }

  /** A copy in etcd gets its seal when the move begins, so the level must not change during a move. */
  async seal(level: number): Promise<void> {
    if (this.#moving && this.#current === this.#embedded)
      throw new FabricError(
        "STORE_UNAVAILABLE",
        "seal the store: it is moving to etcd; try again afterwards",
      );
    await this.#current.seal?.(level);
  }

  /** Ends a move that is in progress. */
  async close(): Promise<void> {
    this.#ending.abort(storeClosed("move the store"));
    if (this.#moving) await this.#moving.catch(() => undefined);
    await Promise.all([this.#embedded.close(), this.#current.close()]);
  }

  async #move(target: StoreLocation): Promise<void> {
    const { signal } = this.#ending;
    const options = etcdOptions(target, this.#options);
    if (!options) throw cannotMove(`"${target.spec}" is not an etcd; name one as etcd:URL`);
    const { EtcdCopy } = await import("./etcd/moved/etcd-copy.ts");
    signal.throwIfAborted();
    const copy = new EtcdCopy(options);
    const endCopy = () => detach("close the copy of the store", copy.close());
    signal.addEventListener("abort", endCopy);
    try {
      await this.#copy(copy).catch((error: unknown) => {
        throw signal.aborted ? signal.reason : stillEmbedded(error);
      });
      await this.#embedded.retire({ ...withAbsolutePaths(target), move: copy.move });
      this.#options.onStep?.("switched");
      const moved = await this.#open(copy);
      this.#movedAt = this.#embedded.state.revision;
      this.#embedded.handOver(moved);
      this.#current = moved;
      // etcd was restored from a backup in the meantime.
      if (moved.id !== this.id) this.#options.rollback?.onClosed?.();
    } finally {
      signal.removeEventListener("abort", endCopy);
      endCopy();
      this.#renewed = undefined;
      this.#embedded.release();
      this.#pause?.resolve(true);
      this.#pause = undefined;
    }
    this.#options.onStep?.("opened");
  }

  async #copy(copy: EtcdCopy): Promise<void> {
    const clock = this.#clock;
    const { onStep } = this.#options;
    const renewed = new Set<string>();
    this.#renewed = renewed;
    const catchUp = () => {
      const due = new Set(renewed);
      renewed.clear();
      return copy.catchUp(this.#embedded.state, due);
    };
    await copy.begin(this.id, this.#embedded.state);
    for (let round = 0; round < moveLimits.roundsMax; round++) {
      const startMs = clock.monotonicMs();
      await catchUp();
      if (clock.monotonicMs() - startMs < moveLimits.shortRoundMs) break;
    }
    onStep?.("copied");
    this.#pause = Promise.withResolvers();
    const lastRound = async () => {
      await this.#embedded.hold();
      onStep?.("paused");
      await catchUp();
      await copy.seal();
      return true;
    };
    if (!(await waitAtMost(clock, moveLimits.lastRoundMs, lastRound())))
      throw new FabricError(
        "STORE_UNAVAILABLE",
        `etcd did not take the last changes within ${formatDuration(moveLimits.lastRoundMs)}; check etcd and its disk, then try again`,
      );
    onStep?.("sealed");
  }

  async #open(copy: EtcdCopy): Promise<Store> {
    const { signal } = this.#ending;
    for (;;) {
      signal.throwIfAborted();
      try {
        return await copy.open();
      } catch (error) {
        this.#options.onFailure?.(error);
        await pause(this.#clock, moveLimits.retryMs, signal);
      }
    }
  }

  async #later<T>(call: () => Promise<T>): Promise<T> {
    if (!this.#pause || (await waitAtMost(this.#clock, moveLimits.callWaitMs, this.#pause.promise)))
      return call();
    throw new FabricError(
      "STORE_UNAVAILABLE",
      "write to store: the store is moving to etcd, which does not respond",
      { fix: "check etcd, then try again" },
    );
  }
}

export function cannotMove(why: string): FabricError {
  return new FabricError("STORE_MOVE_REFUSED", `move the store: ${why}`);
}

/** A write to the copy with an unknown outcome leaves no doubt about the store. */
function stillEmbedded(cause: unknown): FabricError {
  const isClear = isFabricError(cause) && !/^STORE_(AMBIGUOUS|LEASE_NOT_FOUND)$/.test(cause.code);
  const why = isClear ? cause.message : `etcd failed during the copy (${messageOf(cause)}); try again`;
  return new FabricError(isClear ? cause.code : "STORE_UNAVAILABLE", `the store stays in SQLite: ${why}`, {
    cause,
  });
}

/** Later processes may have another working directory. */
function withAbsolutePaths({ spec, access = {} }: StoreLocation): StoreLocation {
  const entries = Object.entries(access).map(([name, value]) => [
    name,
    name.endsWith("File") ? resolve(value) : value,
  ]);
  return { spec, access: Object.fromEntries(entries) };
}

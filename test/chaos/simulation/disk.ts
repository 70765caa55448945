/**
 * A simulated disk that has latency and loses unsynced data. Writes are transactions in a log. A commit is
 * written, synced and acknowledged, each at a scheduling point; a slow disk takes seconds to sync. After a
 * crash, a process finds all synced transactions and a prefix of the rest. A full disk refuses writes, a
 * lost disk is empty, and a restored one is as it was at its backup.
 */
import { FabricError } from "../../../base/errors/index.ts";
import {
  MemoryStore,
  type Store,
  type StoreOptions,
  type Txn,
  type TxnResult,
} from "../../../store/index.ts";
import type { Life } from "./life.ts";
import type { Random } from "./random.ts";
import type { Scheduler } from "./scheduler.ts";
import { isRead } from "./store-link.ts";

export interface DiskOptions {
  readonly scheduler: Scheduler;
  readonly random: Random;
  /** Planted bug: acknowledges without syncing, so data is safe only after the kernel's writeback. */
  readonly skipsSync?: boolean;
}

const errorChance = 0.004;
/** The default of Linux's `vm.dirty_expire_centisecs`. */
const writebackMs = 30_000;

export class Disk {
  readonly #options: DiskOptions;
  readonly #log: Txn[] = [];
  #synced = 0;
  #backup: readonly Txn[] = [];
  /** How long a sync takes. */
  syncMs = 0;
  isFull = false;
  /** Disables injected write failures. */
  isCalm = false;

  constructor(options: DiskOptions) {
    this.#options = options;
  }

  /** Opens the disk for a new process, in the state that a crash left. */
  async open(life: Life): Promise<Store> {
    const { random } = this.#options;
    this.#log.length = random.between(this.#synced, this.#log.length);
    this.#synced = this.#log.length;
    const content = new DiskStore({ clock: life.clock, newId: () => "disk" }, (txn, apply) =>
      this.#commit(life, txn, apply),
    );
    for (const txn of this.#log) await content.apply(txn);
    return content;
  }

  /** Erases the disk. No process may have it open. */
  lose(): void {
    this.#log.length = 0;
    this.#synced = 0;
  }

  backUp(): void {
    this.#backup = this.#log.slice(0, this.#synced);
  }

  /** No process may have the disk open. */
  restore(): void {
    this.#log.splice(0, this.#log.length, ...this.#backup);
    this.#synced = this.#log.length;
  }

  #errs(): boolean {
    return !this.isCalm && this.#options.random.chance(errorChance);
  }

  async #commit(life: Life, txn: Txn, apply: () => Promise<TxnResult>): Promise<TxnResult> {
    const { scheduler, skipsSync } = this.#options;
    await scheduler.point(life, "write");
    if (this.isFull || this.#errs()) throw refused();
    const answer = await apply();
    const end = this.#log.push(txn);
    const sync = async () => {
      const delayMs = this.syncMs + (skipsSync ? writebackMs : 0);
      if (delayMs > 0) await life.clock.sleep(delayMs);
      await scheduler.point(life, "sync");
      this.#synced = Math.max(this.#synced, end);
    };
    if (skipsSync) void sync();
    else await sync();
    if (this.#errs()) throw uncertain();
    await scheduler.point(life, "committed");
    return answer;
  }
}

function refused(): FabricError {
  return new FabricError("STORE_UNAVAILABLE", "write: the disk refused, nothing happened; check the disk");
}

function uncertain(): FabricError {
  return new FabricError("STORE_AMBIGUOUS", "sync: the disk refused; read before you write again");
}

type Commit = (txn: Txn, apply: () => Promise<TxnResult>) => Promise<TxnResult>;

/** The contents of a disk. `apply` is immediate; `txn` has the disk's latency. */
class DiskStore extends MemoryStore {
  readonly #commit: Commit;

  constructor(options: StoreOptions, commit: Commit) {
    super(options);
    this.#commit = commit;
  }

  override txn(txn: Txn): Promise<TxnResult> {
    if (isRead(txn)) return this.apply(txn);
    return this.#commit(txn, () => this.apply(txn));
  }

  apply(txn: Txn): Promise<TxnResult> {
    return super.txn(txn);
  }
}

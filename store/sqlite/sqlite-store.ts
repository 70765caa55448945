/**
 * The embedded store: the pure core of `store/core` in this thread, and one SQLite file in its own thread.
 *
 * Two states share their structure: transactions are computed on `#head`, and `#committed` is on disk. Reads and
 * watches see only `#committed`, so they never return data that a crash could undo. A read from memory costs about 1 µs
 * and a round trip to the disk thread about 50 µs, so the whole store is held in memory (`totalBytesMax`).
 *
 * Always holds: acknowledged writes survive `kill -9` and power loss (one fsync per group, see group-commit.ts). After
 * a restart, revision and id continue, each lease has its full TTL again, and history begins at the current revision,
 * so that an older watch ends with STORE_COMPACTED. Source: etcd's v3 semantics.
 */
import { randomUUID } from "node:crypto";
import { FabricError } from "../../base/errors/index.ts";
import { defaultStoreLimits } from "../core/limits.ts";
import type { StoreOptions } from "../core/options.ts";
import { emptyState, restoreState, type Step, type StoreState } from "../core/state.ts";
import { type LeaseChange, StateStore } from "../core/state-store.ts";
import type { Store } from "../store.ts";
import { type OpenedDisk, WorkerDisk } from "./disk.ts";
import { GroupCommit } from "./group-commit.ts";
import type { MoveMarker } from "./move-marker.ts";
import type { Durability } from "./protocol.ts";

export class SqliteStore extends StateStore {
  readonly id: string;
  /** The active durability settings, as SQLite reported them. */
  readonly durability: Durability;
  readonly #disk: WorkerDisk;
  readonly #group: GroupCommit;
  #committed: StoreState;
  #head: StoreState;
  #isHeld = false;
  #isRetired = false;

  private constructor({ disk, opened, items }: OpenedDisk, options: StoreOptions) {
    const restored = restoreState(opened.revision, opened.leases, items);
    super(options, restored);
    this.id = opened.id;
    this.durability = opened.durability;
    this.#disk = disk;
    this.#committed = restored;
    this.#head = restored;
    const rewind = () => {
      this.#head = this.#committed;
    };
    this.#group = new GroupCommit(disk, this.limits, rewind, options.commitsEagerly);
  }

  /**
   * Creates the file (0600) and its directory (0700) if they do not exist. @throws STORE_LOCKED, STORE_CORRUPT,
   * STORE_SCHEMA_NEWER, STORE_UNAVAILABLE
   */
  static async open(path: string, options: StoreOptions = {}): Promise<SqliteStore> {
    const newId = (options.newId ?? randomUUID)();
    const { fileBytesMax } = { ...defaultStoreLimits, ...options.limits };
    const isEarlierCopy = options.rollback?.isKnown ?? false;
    return new SqliteStore(await WorkerDisk.open({ path, fileBytesMax, newId, isEarlierCopy }), options);
  }

  /** The state that is on disk. Later writes do not change the returned object. */
  get state(): StoreState {
    return this.#committed;
  }

  /** Refuses writes and delays the end of leases until `release`. Resolves when `state` is final. */
  async hold(): Promise<void> {
    this.#isHeld = true;
    await this.#group.settled();
    // After a commit with an unknown outcome, the file may have more than `state`.
    this.#group.assertRoom();
  }

  /** Has no effect after `retire`. */
  release(): void {
    this.#isHeld = this.#isRetired;
  }

  /** Replaces the file of a held store by the marker. @throws STORE_UNAVAILABLE if the file is unchanged, STORE_AMBIGUOUS */
  async retire(marker: MoveMarker): Promise<void> {
    const outcome = await this.#disk.retire(marker);
    if (outcome.kind === "undone") throw outcome.error;
    this.#isRetired = true;
    if (outcome.kind === "committed") return;
    throw new FabricError(
      "STORE_AMBIGUOUS",
      `switch to etcd: the outcome is unknown (${outcome.error.message})`,
      { fix: "check the disk and restart", cause: outcome.error },
    );
  }

  /** Frees the state and the thread of a retired store. Its watches deliver their history, and continue in the successor. */
  handOver(successor: Store): void {
    this.hub.handOver(successor);
    this.#committed = emptyState;
    this.#head = emptyState;
    // `close` reports a failure.
    this.#disk.close().catch(() => undefined);
  }

  protected get committed(): StoreState {
    return this.#committed;
  }

  protected get broken(): boolean {
    return this.#isRetired || this.#group.broken !== undefined;
  }

  protected async submit<Result>(
    apply: (state: StoreState) => Step<Result>,
    lease: LeaseChange = {},
  ): Promise<Result> {
    if (this.#isHeld)
      throw new FabricError("STORE_UNAVAILABLE", "write to store: its move to etcd has not finished", {
        fix: "check the disk and restart",
      });
    this.#group.assertRoom();
    const { state, events, result } = apply(this.#head);
    // The step wrote nothing, and the state that it was computed on is on disk.
    if (state === this.#committed) return result;
    this.#head = state;
    return new Promise((resolve, reject) => {
      this.#group.submit({
        ...lease,
        revision: state.revision,
        events,
        done: () => {
          this.#committed = state;
          if (events.length > 0) this.hub.publish({ revision: state.revision, events });
          resolve(result);
        },
        fail: reject,
      });
    });
  }

  protected async finish(): Promise<void> {
    await this.#group.settled();
    await this.#disk.close();
  }
}

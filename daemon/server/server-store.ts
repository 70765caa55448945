/**
 * The store of a server, and where it is. An embedded store can move to etcd while the server runs.
 * Clients, sessions and watches continue, because no part restarts. Each part
 * that works differently on a shared store changes its ways in a listener of `onShared`.
 */
import { Attempts, type Clock, pause } from "../../base/clock/index.ts";
import { gatheringMark } from "../../ipam/index.ts";
import {
  cannotMove,
  isShared,
  MovableStore,
  movedTo,
  moveLimits,
  openStore,
  SqliteStore,
  type Store,
  type StoreLocation,
  type StoreOptions,
  type Work,
} from "../../store/index.ts";
import type { Log } from "../process/log.ts";
import { WriteWatch } from "../process/write-watch.ts";
import type { ServerContext } from "./server-part.ts";
import { StoreTimes } from "./timed-store.ts";

export class ServerStore {
  readonly store: Store;
  readonly writes: WriteWatch;
  readonly times = new StoreTimes();
  readonly #opened: Store;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #ending = new AbortController();
  readonly #listeners: (() => unknown)[] = [];
  #location: StoreLocation;
  #isMoved: boolean;
  #revision = 0;
  #sharing: Promise<unknown> | undefined;

  /** @param movedStore the current location of an embedded store that has moved @throws errors of `openStore` */
  static async open(context: ServerContext, movedStore?: StoreLocation): Promise<ServerStore> {
    const { options, onRolledBack, clock, log } = context;
    const { store: spec, storeAccess: access } = options;
    const common: StoreOptions = {
      clock,
      // After a rollback the address plan is outdated: the nodes report their inventory before one of them joins.
      rollback: {
        marks: () => [gatheringMark(clock.wallMs())],
        onEvidence: (evidence) => log.warn({ evidence }, "etcd has gone back to an earlier state"),
        ...(onRolledBack && { onClosed: onRolledBack }),
      },
    };
    const given = { spec, ...(access && { access }) };
    const opened = await openStore(spec, { ...common, ...given, ...(movedStore && { movedTo: movedStore }) });
    if (!(opened instanceof SqliteStore)) {
      const moved = movedTo(spec);
      return new ServerStore(opened, moved ? { ...moved, ...movedStore } : given, !!moved, clock, log);
    }
    const movable = new MovableStore(opened, {
      ...common,
      onStep: (step) => log.info({ step }, "the move of the store to etcd reached its next step"),
      onFailure: (error) => log.error({ error }, "open the store after its move to etcd; retrying"),
    });
    return new ServerStore(movable, given, false, clock, log);
  }

  private constructor(opened: Store, location: StoreLocation, isMoved: boolean, clock: Clock, log: Log) {
    this.#opened = opened;
    this.#location = location;
    this.#follow(location);
    this.#isMoved = isMoved;
    this.#clock = clock;
    this.#log = log;
    this.writes = new WriteWatch(opened, { name: "store", clock, log });
    this.store = this.times.of(this.writes.store, (revision) => {
      this.#revision = Math.max(this.#revision, revision);
    });
  }

  /** The highest revision that a read or a write has returned. */
  get revision(): number {
    return this.#revision;
  }

  /** The engine that has the data now. */
  get location(): StoreLocation {
    return this.#location;
  }

  /** True if other servers may use the store. It can become true while the server runs. */
  get shared(): boolean {
    return isShared(this.#location.spec);
  }

  /** The store if it is shared, for work that only other servers need. */
  get sharedStore(): Store | undefined {
    return this.shared ? this.store : undefined;
  }

  /** Calls the listener after a move, and again while it fails. It is never called if the store was shared from the start. */
  onShared(listener: () => unknown): void {
    this.#listeners.push(listener);
  }

  /** Starts the work now. After a move, it ends the work and starts it again, so that it can run under an election. */
  restartWhenShared(start: () => Work): Work {
    let work: Work | undefined = start();
    let isClosed = false;
    this.onShared(async () => {
      await work?.close();
      work = isClosed ? undefined : start();
    });
    return {
      async close() {
        isClosed = true;
        await work?.close();
      },
    };
  }

  /** Asks every member of a shared engine whether it works. Never rejects. */
  async members(timeoutMs: number): ReturnType<NonNullable<Store["members"]>> {
    return this.#opened.members?.(timeoutMs) ?? [];
  }

  /**
   * Moves the embedded store to an etcd. Call it once all parts serve, and admit other servers only after it has resolved:
   * the switch is then durable, and this server works as one of several. After a move, also one of an earlier process, it
   * does nothing. @throws STORE_MOVE_REFUSED, and errors of `MovableStore.moveTo`
   */
  async moveTo(target: StoreLocation): Promise<void> {
    if (this.#opened instanceof MovableStore) await this.#opened.moveTo(target);
    else if (!this.#isMoved) {
      const fix = this.shared ? "start further servers with the same --store" : "use sqlite:PATH";
      throw cannotMove(`${this.#location.spec} is not an SQLite store; ${fix}`);
    }
    if (!this.#isMoved) {
      this.#isMoved = true;
      this.#location = target;
      this.#follow(target);
      this.#sharing = Promise.all(this.#listeners.map((listener) => this.#notify(listener)));
    }
    await this.#sharing;
  }

  /** Precedes the teardown of the other parts, so that no listener starts work in a part that has stopped. */
  stopSharing(): void {
    this.#ending.abort();
  }

  #follow(location: StoreLocation): void {
    location.followSpec?.((spec) => {
      this.#location = { ...location, spec };
    });
  }

  async #notify(listener: () => unknown): Promise<void> {
    const { signal } = this.#ending;
    const action = "prepare this server for further servers";
    const attempts = new Attempts({ action, clock: this.#clock });
    while (!signal.aborted) {
      try {
        await listener();
        break;
      } catch (error) {
        attempts.failed(error);
        this.#log.warn({ error }, `${action}; retrying`);
        await pause(this.#clock, moveLimits.retryMs, signal);
      }
    }
    attempts.reset();
  }
}

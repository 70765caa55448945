/**
 * Lets one apply or restoration run at a time in the whole fabric, because sets take members from each other. An embedded
 * store has one server, so a queue is enough, and a killed server leaves no lock behind.
 */

import { type Clock, waitAtMost } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { KeyedQueue } from "../../base/queue/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import type { Log } from "../../daemon/process/index.ts";
import { Election, type Store } from "../../store/index.ts";
import { setLimits } from "./limits.ts";

export interface LockOptions {
  readonly store: Store;
  /** True if other servers may use the same store. It is read for each task, because the store can move. */
  readonly shared: boolean;
  readonly clock: Clock;
  readonly log: Log;
}

export interface Turn {
  /** Refuses writes after the lock was lost. */
  readonly store: Store;
  /** Call it before each write that does not go through `store`. @throws SET_BUSY */
  assertHeld(): void;
}

export class SetLock {
  readonly #options: LockOptions;
  readonly #queue = new KeyedQueue();
  #isClosed = false;

  constructor(options: LockOptions) {
    this.#options = options;
  }

  /** The caller limits the number of tasks. @throws SET_BUSY, and what the task throws */
  run<T>(task: (turn: Turn) => Promise<T>): Promise<T> {
    const { store, clock, log } = this.#options;
    const { setLockWaitMs } = setLimits;
    const untilMs = clock.monotonicMs() + setLockWaitMs;
    const late = () => busy(`another apply did not end within ${formatDuration(setLockWaitMs)}`);
    let isLost = false;
    const assertHeld = () => {
      if (isLost || this.#isClosed) throw busy("this server is stopping, or lost its lock in the store");
    };
    return this.#queue.run("", async () => {
      if (clock.monotonicMs() > untilMs) throw late();
      if (!this.#options.shared) return task({ store, assertHeld });
      const elected = Promise.withResolvers<Store>();
      const election = new Election({
        store,
        key: "lock/sets",
        name: "",
        clock,
        work(fenced) {
          elected.resolve(fenced);
          return {
            async close() {
              isLost = true;
            },
          };
        },
        onFailure: (error) => log.warn({ error }, "take the lock of the sets; retrying"),
      });
      try {
        const fenced = await waitAtMost(clock, untilMs - clock.monotonicMs(), elected.promise);
        if (!fenced) throw late();
        return await task({ store: fenced, assertHeld });
      } finally {
        await election.close();
      }
    });
  }

  /** Resolves when the tasks that are running or queued now have ended. */
  earlierTasks(): Promise<void> {
    return this.#queue.run("", async () => undefined);
  }

  /** The running task ends before its next write. */
  close(): void {
    this.#isClosed = true;
  }
}

function busy(why: string): FabricError {
  return new FabricError("SET_BUSY", `change a set: ${why}; repeat the command`);
}

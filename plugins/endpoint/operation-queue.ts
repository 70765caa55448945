/**
 * Runs operations one at a time per key, for example per container. A caller waits no longer than the deadline. An
 * operation that has not started by then never runs. A started one continues in the background, because a partial
 * endpoint would be worse, and the next operation of its key waits for it.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { KeyedQueue } from "../../base/queue/index.ts";
import { withinDeadline } from "./deadline.ts";

export interface OperationLimits {
  /** Maximum number of queued and running operations of all keys. */
  readonly operationsMax: number;
  readonly deadlineMs: number;
}

export class OperationQueue {
  readonly #clock: Clock;
  readonly #deadlineMs: number;
  readonly #queue: KeyedQueue;

  constructor(clock: Clock, { operationsMax, deadlineMs }: OperationLimits) {
    this.#clock = clock;
    this.#deadlineMs = deadlineMs;
    this.#queue = new KeyedQueue({
      tasksMax: operationsMax,
      full: (what, max) =>
        new FabricError("ENDPOINT_BUSY", `${what}: ${max} operations are in progress; try again later`),
    });
  }

  /**
   * The operation does not wait for `begins`, but its deadline counts from then.
   * @throws ENDPOINT_BUSY at once when the queue is full, ENDPOINT_DEADLINE when the result takes too long
   */
  run<T>(
    key: string,
    what: string,
    operation: () => Promise<T>,
    {
      begins,
      deadlineMs = this.#deadlineMs,
    }: { readonly begins?: Promise<void> | undefined; readonly deadlineMs?: number } = {},
  ): Promise<T> {
    let expired = false;
    // No caller waits for the result of an expired operation.
    const start = async () => (expired ? (undefined as never) : await operation());
    return withinDeadline(this.#clock, deadlineMs, what, this.#queue.run(key, start, what), {
      begins,
      onExpire() {
        expired = true;
      },
    });
  }

  /** Resolves when no operation is queued or running. */
  idle(): Promise<void> {
    return this.#queue.idle();
  }
}

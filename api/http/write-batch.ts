/**
 * Writes the answers of one turn of the event loop one after the other. Each write to a sleeping client wakes it, which
 * costs the server more than building a small answer. In a batch, the first write wakes a client for all of its connections.
 *
 * Cost: an answer waits for the other requests of its turn. With 16 connections on a busy machine, a read of a key takes a
 * quarter less CPU time; on an idle one, where waking is cheap, it takes the same.
 */
import { guarded } from "../../base/defects/index.ts";

/** A full batch is written at once, so that a thousand requests of one turn do not delay the first. */
export const batchWritesMax = 32;

const call = guarded("write an HTTP response", (write: () => void) => write());

export class WriteBatch {
  #writes: (() => void)[] = [];

  /** Calls `write` at the end of this turn at the latest. */
  add(write: () => void): void {
    const count = this.#writes.push(write);
    if (count === 1) setImmediate(this.#flush);
    else if (count === batchWritesMax) this.#flush();
  }

  readonly #flush = (): void => {
    const writes = this.#writes;
    this.#writes = [];
    for (const write of writes) call(write);
  };
}

/**
 * The fast thread's count of the queries that wait for the main thread, with a share per client. The main thread receives
 * them in order, so the number of those that still wait tells which ones have left. Cached responses never get here.
 */
import type { Clock } from "../../base/clock/index.ts";
import { Shares } from "../../base/queue/index.ts";
import { readSocketAddress } from "./udp-socket.ts";
import type { PassedQueries } from "./worker-options.ts";

/** Minimum time between two reports, which would otherwise fill the queue themselves. */
const reportMs = 1000;

export class PassedQueue {
  readonly #shares: Shares;
  /** The client of each waiting query, the oldest first. */
  readonly #clients: string[] = [];

  constructor(max: number, clock: Clock, report: (client: string) => void) {
    let reportedMs = Number.NEGATIVE_INFINITY;
    const onLimited = (client: string) => {
      if (clock.monotonicMs() - reportedMs < reportMs) return;
      reportedMs = clock.monotonicMs();
      report(client);
    };
    this.#shares = new Shares({ max, onLimited });
  }

  /** Returns the queries that may be passed on. @param waiting number of earlier ones that the main thread has yet to receive */
  admit(queries: PassedQueries, waiting: number): PassedQueries {
    for (const client of this.#clients.splice(0, this.#clients.length - waiting)) this.#shares.leave(client);
    return queries.filter(([, address]) => {
      const client = readSocketAddress(address);
      return this.#shares.enter(client) && this.#clients.push(client) > 0;
    });
  }
}

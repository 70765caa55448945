/** Counters of the DNS server, for metrics. */
import { Durations } from "../base/clock/index.ts";
import type { ForwarderStats } from "./forward/forwarder.ts";
import { rcodeName } from "./wire/numbers.ts";

/** The keys appear in `heddle status --json` and are released; `ready` means cached. */
export interface DnsStats {
  /** Queries received per transport, including those answered from the cache. */
  readonly udp: number;
  readonly tcp: number;
  /** Queries answered from the cached responses. */
  readonly ready: number;
  /** The part of `ready` that the fast threads answered without the main thread. */
  readonly readyInThreads: number;
  /** Replies of the general path by response code. */
  readonly replies: Readonly<Record<string, number>>;
  /** Queries or connections dropped because of a limit. */
  readonly dropped: number;
  /** Replies truncated or dropped because a network of clients that are not exempt got too many equal ones. */
  readonly limited: number;
  readonly tcpConnections: number;
  readonly readyEntries: number;
  readonly forward: ForwarderStats;
}

export class Counters {
  udp = 0;
  tcp = 0;
  ready = 0;
  dropped = 0;
  /** Durations of the general path, without the queries answered from the cache. */
  readonly durations = new Durations();
  readonly #replies = new Map<number, number>();

  noteReply(rcode: number): void {
    this.#replies.set(rcode, (this.#replies.get(rcode) ?? 0) + 1);
  }

  replies(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#replies].map(([rcode, count]) => [rcodeName(rcode), count]));
  }
}

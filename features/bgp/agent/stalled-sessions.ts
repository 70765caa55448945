/**
 * Finds established sessions whose packets the peer does not acknowledge. BIRD calls such a session established until a
 * hold time ends, because it still receives the peer's messages. A router with TTL security causes this when it reads the
 * node's OPEN message before it begins to check the TTL.
 *
 * The evidence is the kernel's count of consecutive retransmission timeouts, in /proc/net/tcp and tcp6 (proc(5)).
 *
 * Cost: the kernel walks its whole table of connections for each file, which takes about 10 ms on an idle host. A file is
 * therefore read only for a family that has an established session, in the background, and less often if it is long.
 */
import { open } from "node:fs/promises";
import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { type BgpSession, bgpLimits, bgpPort } from "../../../bgp/index.ts";
import { peersOf } from "../../../host/index.ts";

const listedPort = `:${bgpPort.toString(16).toUpperCase().padStart(4, "0")} `;
/** BIRD rounds the start of a session down to whole seconds. */
const sinceErrorMs = 1000;

export class StalledSessions {
  readonly #clock: Clock;
  readonly #linesOf: (path: string) => AsyncIterable<string>;
  /** Retransmissions by the peer's address, and the wall clock at the start of that reading. */
  #reading = { retransmissions: new Map<string, number>(), atMs: 0 };
  #nextReadMs = 0;

  constructor(clock: Clock, linesOf = linesOfFile) {
    this.#clock = clock;
    this.#linesOf = linesOf;
  }

  /** Returns the sessions, with the stalled ones as down. Uses the latest reading, and starts the next one if it is due. */
  mark(sessions: readonly BgpSession[]): readonly BgpSession[] {
    const established = sessions.filter(({ isEstablished }) => isEstablished);
    if (established.length > 0 && this.#clock.monotonicMs() >= this.#nextReadMs)
      detach("look for stalled BGP sessions", this.#read(established));
    const { retransmissions, atMs } = this.#reading;
    return sessions.map((session) => {
      const count = retransmissions.get(session.address) ?? 0;
      const isNewer = session.sinceMs + sinceErrorMs > atMs;
      if (!session.isEstablished || isNewer || count < bgpLimits.stalledRetransmissions) return session;
      // The text has no count, because the servers store each change of a node's report.
      const lastError = "the peer does not acknowledge this node's TCP retransmissions";
      return { ...session, isEstablished: false, state: "Stalled", lastError };
    });
  }

  async #read(sessions: readonly BgpSession[]): Promise<void> {
    this.#nextReadMs = Number.POSITIVE_INFINITY;
    const atMs = this.#clock.wallMs();
    const retransmissions = new Map<string, number>();
    let lines = 0;
    try {
      for (const file of new Set(sessions.map(({ address }) => (address.includes(":") ? "tcp6" : "tcp")))) {
        for await (const line of this.#linesOf(`/proc/net/${file}`)) {
          lines++;
          if (!line.includes(listedPort)) continue;
          // Of two connections with one peer, the session may use the working one.
          for (const { ip, retransmissions: count } of peersOf(line))
            retransmissions.set(ip, Math.min(count, retransmissions.get(ip) ?? count));
        }
      }
    } catch {
      // Without the kernel's list, the hold time still ends a stalled session.
    }
    this.#reading = { retransmissions, atMs };
    const pauseMs = (1000 * lines) / bgpLimits.connectionsReadPerSecond;
    this.#nextReadMs = this.#clock.monotonicMs() + Math.max(bgpLimits.stalledCheckMs, pauseMs);
  }
}

async function* linesOfFile(path: string): AsyncIterable<string> {
  // The stream closes the file at its end, and after an error.
  yield* (await open(path)).readLines();
}

/**
 * How long an agent tolerates a silent server. A hanging process or a machine without power closes no connection, so
 * silence is the only sign.
 *
 * An agent that knows another server switches early, well before the node's liveness expires. An agent with a single
 * server waits for the full `deadAfterMs`, because leaving would gain nothing. So does an agent whose server has lost
 * the store: it asks the others already, and this one still answers stale reads.
 *
 * Each loss by silence doubles the next wait, up to half of `deadAfterMs`, so the node stays alive. This keeps agents from
 * cycling between servers that are all slow.
 */
import { backoffMs } from "../../base/clock/index.ts";
import type { ControlClientLimits } from "../limits.ts";
import type { StoreContact } from "./store-contact.ts";

export type SilenceLimits = Pick<ControlClientLimits, "silenceMinMs" | "calmAfterMs">;

/** In heartbeat intervals: one heartbeat is lost whenever a server goes silent, and the next response needs time. */
const toleratedIntervals = 1.5;

export class SilenceTimeout {
  readonly #limits: SilenceLimits;
  readonly #hasOtherServer: () => boolean;
  #losses = 0;

  constructor(limits: SilenceLimits, hasOtherServer: () => boolean) {
    this.#limits = limits;
    this.#hasOtherServer = hasOtherServer;
  }

  /** Returns the timeout for a connection with the intervals that its server requested. */
  ms(heartbeatIntervalMs: number, deadAfterMs: number, store?: Pick<StoreContact, "silentMs">): number {
    if (!this.#hasOtherServer() || store?.silentMs !== undefined) return deadAfterMs;
    const minMs = Math.max(this.#limits.silenceMinMs, toleratedIntervals * heartbeatIntervalMs);
    return backoffMs(minMs, deadAfterMs / 2, this.#losses);
  }

  /** Records the end of a connection that lasted `lastedMs`. */
  ended(lastedMs: number, bySilence: boolean): void {
    if (lastedMs >= this.#limits.calmAfterMs) this.#losses = 0;
    if (bySilence) this.#losses += 1;
  }
}

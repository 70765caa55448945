/**
 * Consul shows a lock delay only for a key that one names, and the end of a session can delete its keys. This class therefore
 * notes when such sessions end, so that a switch can wait for their delays.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { registryLimits } from "../../../registry/index.ts";
import type { ConsulApi } from "../consul-api.ts";
import { type ConsulSession, readSessions } from "./consul-keys.ts";

/** Consul has the same maximum. */
const { lockDelayMaxMs } = registryLimits;

export class HiddenDelays {
  readonly #clock: Clock;
  #sessions: ReadonlyMap<string, ConsulSession> = new Map();
  #endAtMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async observe(consul: ConsulApi): Promise<void> {
    const sessions = await readSessions(consul);
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { behavior, lockDelayMs }] of this.#sessions)
      if (behavior === "delete" && !sessions.has(id))
        this.#endAtMs = Math.max(this.#endAtMs, nowMs + Math.min(lockDelayMs, lockDelayMaxMs));
    this.#sessions = sessions;
  }

  /** Also waits for the delays that begin meanwhile, but not for ever. */
  async waitOut(consul: ConsulApi): Promise<void> {
    const giveUpMs = this.#clock.monotonicMs() + 2 * lockDelayMaxMs;
    for (;;) {
      await this.observe(consul);
      const leftMs = Math.min(this.#endAtMs, giveUpMs) - this.#clock.monotonicMs();
      if (leftMs <= 0) return;
      await this.#clock.sleep(leftMs);
    }
  }
}

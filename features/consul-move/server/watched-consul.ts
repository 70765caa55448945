/** Remembers what a server has seen of Consul before a switch, and what Consul cannot tell it later. */
import type { Clock } from "../../../base/clock/index.ts";
import type { ConsulApi } from "../consul-api.ts";
import { type ConsulSession, readKeysIndex, readSessions } from "./consul-keys.ts";

/** Consul's maximum. */
const lockDelayMaxMs = 60_000;

export class WatchedConsul {
  readonly #clock: Clock;
  #keysIndex = 0;
  #sessions: ReadonlyMap<string, ConsulSession> = new Map();
  #delaysEndAtMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The index of Consul's keys when this server last reached it. */
  get keysIndex(): number {
    return this.#keysIndex;
  }

  async observe(consul: ConsulApi): Promise<void> {
    this.#keysIndex = await readKeysIndex(consul);
    const sessions = await readSessions(consul);
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { behavior, lockDelayMs }] of this.#sessions)
      if (behavior === "delete" && !sessions.has(id))
        this.#delaysEndAtMs = Math.max(this.#delaysEndAtMs, nowMs + Math.min(lockDelayMs, lockDelayMaxMs));
    this.#sessions = sessions;
  }

  /** Waits for the delays of the sessions that have deleted their keys, because Consul shows a delay only for a key that one names. */
  async waitForLockDelays(consul: ConsulApi): Promise<void> {
    await this.observe(consul);
    await this.#clock.sleep(Math.max(0, this.#delaysEndAtMs - this.#clock.monotonicMs()));
  }
}

/**
 * Lengthens the rounds of a member whose answers are late. Pure.
 *
 * A late answer means that an agent on the path is short of CPU time. To take it for a loss would cause further probes, which keep
 * that agent overloaded after the cause has gone. Each member has its own pace, so a slow one delays no other's failover.
 */
import { wireguardLimits } from "./limits.ts";

const { intervalMs, lateIntervalsMax } = wireguardLimits;

export class Lateness {
  /** Intervals per round. */
  #length = 1;
  #left = 0;
  #fastestMs = Number.POSITIVE_INFINITY;

  get isLate(): boolean {
    return this.#length > 1;
  }

  answered(roundTripMs: number): void {
    this.#fastestMs = Math.min(this.#fastestMs, roundTripMs);
  }

  /** Passes an interval. Returns true if the round lasts for another one. */
  goesOn(): boolean {
    return --this.#left > 0;
  }

  /** Ends a round. Only its fastest answer counts, because WireGuard holds pings back during a handshake. */
  end(): void {
    const intervals = this.#fastestMs / intervalMs;
    if (intervals < 1) this.#length = Math.floor(this.#length / 2) || 1;
    else if (Number.isFinite(intervals))
      this.#length = Math.min(lateIntervalsMax, Math.max(2 * this.#length, Math.ceil(2 * intervals)));
    this.#fastestMs = Number.POSITIVE_INFINITY;
    this.#left = this.#length;
  }
}

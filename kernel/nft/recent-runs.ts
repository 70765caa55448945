/**
 * The running and recently ended nft(8) processes of one kernel, by process id. The port of a process's first
 * netlink socket is its process id (netlink(7)), which distinguishes notifications of its changes from those of
 * other programs. A notification is queued before the process ends, and read within one or two turns of the
 * event loop. After `echoMs` another process may have the id.
 */
import type { Clock } from "../../base/clock/index.ts";

export const echoMs = 1000;

export class RecentRuns {
  readonly #clock: Clock;
  /** End time by process id; undefined while the process runs. Expired ones are removed when another starts. */
  readonly #endedMs = new Map<number, number | undefined>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  started(pid: number): void {
    for (const known of this.#endedMs.keys()) if (!this.has(known)) this.#endedMs.delete(known);
    this.#endedMs.set(pid, undefined);
  }

  ended(pid: number): void {
    this.#endedMs.set(pid, this.#clock.monotonicMs());
  }

  has(pid: number): boolean {
    if (!this.#endedMs.has(pid)) return false;
    const endedMs = this.#endedMs.get(pid);
    return endedMs === undefined || this.#clock.monotonicMs() - endedMs < echoMs;
  }
}

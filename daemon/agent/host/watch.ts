/**
 * The agent's checks of its own host: at startup, periodically, and when a status is requested. Each obstacle is logged
 * when it appears. One run takes about 0.1 s of CPU time, in separate programs.
 */
import type { ComponentStatus } from "../../../api/index.ts";
import { type Clock, type Timer, waitAtMost } from "../../../base/clock/index.ts";
import type { HostProblem, HostUses } from "../../../host/index.ts";
import { type CheckReport, type HostView, inspect } from "../../../host/index.ts";
import type { Log } from "../../process/log.ts";
import { hostWatchLimits } from "./limits.ts";

export interface HostWatchOptions {
  readonly host: HostView;
  readonly uses: () => HostUses;
  readonly clock: Clock;
  readonly log: Log;
}

export class HostWatch {
  readonly #options: HostWatchOptions;
  #reports: readonly CheckReport[] = [];
  #lookedMs: number | undefined;
  #looking: Promise<void> | undefined;
  #known = new Set<string>();
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: HostWatchOptions) {
    this.#options = options;
  }

  /** Checks the host soon, and then every `hostLookMs`. */
  start(): void {
    this.#lookIn(hostWatchLimits.hostFirstLookMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Returns a recent status. */
  async status(): Promise<ComponentStatus> {
    const { clock, uses } = this.#options;
    const { hostLookAgeMs, hostLookWaitMs } = hostWatchLimits;
    const ageMs = clock.monotonicMs() - (this.#lookedMs ?? Number.NEGATIVE_INFINITY);
    // A known obstacle may have just been fixed.
    if (ageMs > hostLookAgeMs || this.#known.size > 0) await waitAtMost(clock, hostLookWaitMs, this.poll());
    const obstacles = this.#reports.flatMap((report) => report.problems);
    const [first] = obstacles;
    return {
      name: "host",
      state: first ? "degraded" : this.#lookedMs === undefined ? "starting" : "ok",
      summary: first ? summaryOf(first, obstacles.length) : "nothing is in the way",
      details: { obstacles: obstacles.map(({ summary, fix: cure }) => ({ summary, cure })), uses: uses() },
    };
  }

  #lookIn(delayMs: number): void {
    if (this.#isStopped) return;
    this.#timer = this.#options.clock.setTimer(delayMs, () => {
      void this.poll().then(() => this.#lookIn(hostWatchLimits.hostLookMs));
    });
  }

  /** Runs the checks, one run at a time. Never rejects. */
  poll(): Promise<void> {
    this.#looking ??= this.#inspect().finally(() => {
      this.#looking = undefined;
    });
    return this.#looking;
  }

  async #inspect(): Promise<void> {
    const { host, uses, clock, log } = this.#options;
    this.#reports = await inspect(host, uses());
    this.#lookedMs = clock.monotonicMs();
    const obstacles = this.#reports.flatMap(({ name, problems: found }) =>
      found.map((obstacle) => ({ key: `${name} ${obstacle.fix}`, obstacle })),
    );
    for (const { key, obstacle } of obstacles)
      if (!this.#known.has(key)) log.warn({ cure: obstacle.fix }, `host: ${obstacle.summary}`);
    this.#known = new Set(obstacles.map(({ key }) => key));
  }
}

function summaryOf({ summary }: HostProblem, count: number): string {
  return count === 1 ? summary : `${count} obstacles, first: ${summary}`;
}

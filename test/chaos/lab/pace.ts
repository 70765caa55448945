/**
 * Measures how much slower this machine is than an idle one, by periodically burning a few milliseconds of
 * CPU and comparing the elapsed time. While the machine is busy, time allowances grow by this factor, up to
 * `slownessMax`. Verdicts thus reflect the fabric and not other load.
 */
import { nowMs } from "./wait.ts";

const everyMs = 500;
const workMs = 4;
/** Cap on the factor: a deadline that grows without limit checks nothing. */
export const slownessMax = 3;
/** How long a slowdown may leave a backlog. */
const behindMs = 15_000;

interface Sample {
  readonly atMs: number;
  readonly slowness: number;
}

export class Pace {
  readonly #timer: NodeJS.Timeout;
  readonly #samples: Sample[] = [];

  constructor() {
    this.#timer = setInterval(() => this.#sample(), everyMs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /**
   * Returns the factor shortly before the given time; 1 means idle. Uses the median, because single samples
   * are noisy.
   */
  slownessAt(atMs: number): number {
    const near = this.#samples.filter((sample) => sample.atMs > atMs - behindMs && sample.atMs <= atMs);
    return Math.min(slownessMax, median(near));
  }

  /** The uncapped factor over the whole run. */
  get slowness(): number {
    return median(this.#samples);
  }

  #sample(): void {
    const fromMs = nowMs();
    const from = usedMs();
    while (usedMs() - from < workMs);
    this.#samples.push({ atMs: nowMs(), slowness: (nowMs() - fromMs) / workMs });
  }
}

function median(samples: readonly Sample[]): number {
  const sorted = samples.map(({ slowness }) => slowness).toSorted((a, b) => a - b);
  return Math.max(1, sorted[Math.floor(sorted.length / 2)] ?? 1);
}

/** Returns the CPU time of this thread. */
function usedMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/**
 * Chooses among the targets of a failover. A name leaves a failed target at once, and returns to it `failbackMs` after
 * the last failure, so a flapping target does not move clients back and forth. The delay never withholds the only
 * working target.
 *
 * Failures are seen only by `choose`. Callers that cache a choice must therefore choose again after `onDue`.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";

export const failbackLimits = {
  /** Delay before a name returns to a target that failed. */
  failbackMs: 5000,
  /** Interval at which failed-over names choose again. */
  failbackCheckMs: 1000,
  /** Above this number of failed-over names, the longest unused one loses its delay. */
  failedOverMax: 4096,
} as const;

export interface FailoverCandidate {
  /** Identifies the target among those of one name. */
  readonly id: string;
  readonly instances: readonly unknown[];
  /** Set if the instances are from a broken link: they are the last resort. */
  readonly staleSinceMs?: number | undefined;
}

export class Failback {
  readonly #clock: Clock;
  readonly #onDue: () => void;
  /** Name → target → time of its last failure; the longest unused name first. */
  readonly #failures = new Map<string, ReadonlyMap<string, number>>();
  #timer: Timer | undefined;

  constructor(clock: Clock, onDue: () => void) {
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /** Whether the last choice for the name was another than its first candidate. */
  isFailedOver(name: string): boolean {
    return this.#failures.has(name);
  }

  /** Returns undefined if no candidate has instances. @param candidates in order of preference */
  choose<T extends FailoverCandidate>(name: string, candidates: readonly T[]): T | undefined {
    const nowMs = this.#clock.monotonicMs();
    const failures = this.#failures.get(name);
    const failedAtMs = ({ id }: T) => failures?.get(id) ?? Number.NEGATIVE_INFINITY;
    const chosen =
      candidates.find((each) => works(each) && nowMs - failedAtMs(each) >= failbackLimits.failbackMs) ??
      candidates.find(works) ??
      candidates.find(({ instances }) => instances.length > 0);
    this.#failures.delete(name);
    if (!chosen || chosen === candidates[0]) return chosen;
    const others = candidates.filter((each) => each !== chosen);
    this.#remember(name, new Map(others.map((each) => [each.id, works(each) ? failedAtMs(each) : nowMs])));
    return chosen;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #remember(name: string, failures: ReadonlyMap<string, number>): void {
    this.#failures.set(name, failures);
    const [oldest = ""] = this.#failures.keys();
    if (this.#failures.size > failbackLimits.failedOverMax) this.#failures.delete(oldest);
    this.#timer ??= this.#clock.setTimer(failbackLimits.failbackCheckMs, () => {
      this.#timer = undefined;
      this.#onDue();
    });
  }
}

function works({ instances, staleSinceMs }: FailoverCandidate): boolean {
  return instances.length > 0 && staleSinceMs === undefined;
}

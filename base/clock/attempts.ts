/**
 * The consecutive failures of work that a loop repeats. Every such loop counts them here, so that none fails in silence:
 * the process logs the failure, and shows it in the row `background work` until an attempt succeeds.
 */
import { isDefect, reportDefect } from "../defects/index.ts";
import type { Clock } from "./clock.ts";

export interface FailingWork {
  readonly action: string;
  readonly error: unknown;
}

export interface AttemptsOptions {
  /** Names the work in the status, for example `trim the key history`. */
  readonly action: string;
  readonly clock: Clock;
  /** True if the user reports failures in the status itself, so that `failingWork` leaves this work out. */
  readonly hasOwnStatus?: boolean | undefined;
}

/** By clock, because all work gets the clock of the agent or server for which it runs. */
const failing = new WeakMap<Clock, Set<Attempts>>();

/** Returns the work with this clock that keeps failing. */
export function failingWork(clock: Clock): readonly FailingWork[] {
  return [...(failing.get(clock) ?? [])].flatMap((attempts) => attempts.failure ?? []);
}

export class Attempts {
  readonly #options: AttemptsOptions;
  #failures = 0;
  #error: unknown;

  constructor(options: AttemptsOptions) {
    this.#options = options;
  }

  get failures(): number {
    return this.#failures;
  }

  /** The last of several consecutive failures. A single one may be only a conflict, or the restart of a server. */
  get failure(): FailingWork | undefined {
    return this.#failures > 1 ? { action: this.#options.action, error: this.#error } : undefined;
  }

  failed(error: unknown): void {
    const { action, clock, hasOwnStatus } = this.#options;
    this.#error = error;
    this.#failures++;
    if (isDefect(error)) reportDefect(action, error);
    else if (!hasOwnStatus) failing.set(clock, (failing.get(clock) ?? new Set<Attempts>()).add(this));
  }

  /** Call it after a success, and when the loop ends. */
  reset(): void {
    if (this.#failures === 0) return;
    this.#failures = 0;
    this.#error = undefined;
    failing.get(this.#options.clock)?.delete(this);
  }
}

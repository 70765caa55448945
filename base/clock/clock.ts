/** Interface of a clock. `monotonicMs` never goes back and does not follow jumps of the wall clock. */

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Milliseconds since an arbitrary start, including time while the machine is suspended. Never decreases. */
  monotonicMs(): number;
  /** Milliseconds since 1970-01-01T00:00:00Z according to the host. May jump. */
  wallMs(): number;
  /** Runs `callback` once after `delayMs`. The timer does not keep the process alive. */
  setTimer(delayMs: number, callback: () => void): Timer;
  /** Resolves after `delayMs`, or rejects with the signal's reason as soon as it aborts. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>;
  /** Returns the delay after which periodic work runs together with other such work. Absent: the interval itself. */
  untilTickMs?(intervalMs: number): number;
}

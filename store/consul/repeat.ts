/** Repeats a task until it is closed, with an increasing delay after failures. */
import { Backoff, type Clock } from "../../base/clock/index.ts";
import type { ConsulLimits } from "./limits.ts";

export interface RepeatOptions {
  readonly clock: Clock;
  readonly limits: Pick<ConsulLimits, "retryMinMs" | "retryMaxMs">;
  readonly turn: (signal: AbortSignal) => Promise<void>;
  readonly failed: (error: unknown) => void;
}

export class Repeat {
  readonly #options: RepeatOptions;
  readonly #ending = new AbortController();
  #running: Promise<void> | undefined;

  constructor(options: RepeatOptions) {
    this.#options = options;
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Resolves when the current turn has ended. */
  async close(): Promise<void> {
    this.#ending.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, limits, turn, failed } = this.#options;
    const { signal } = this.#ending;
    const backoff = new Backoff(limits.retryMinMs, limits.retryMaxMs);
    while (!signal.aborted) {
      try {
        await turn(signal);
        backoff.reset();
      } catch (error) {
        if (signal.aborted) return;
        failed(error);
        await clock.sleep(backoff.nextMs(), signal).catch(() => undefined);
      }
    }
  }
}

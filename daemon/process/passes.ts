/** Runs the passes of a duty one at a time: on request, again after a failure, and at an interval that heals a restored store. */
import type { Clock, Timer } from "../../base/clock/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import type { Log } from "./log.ts";

export const passLimits = {
  /** Interval between the passes of a Kubernetes duty while nothing changes. */
  dutyEveryMs: 60_000,
  /** Delay after a pass that failed or left work undone. */
  dutyRetryMs: 3000,
} as const;

interface PassContext {
  readonly cluster: string;
  readonly clock: Clock;
  readonly log: Log;
}

export class Passes {
  readonly #action: string;
  readonly #context: PassContext;
  readonly #pass: () => Promise<"done" | "again">;
  #running: Promise<void> | undefined;
  #timer: Timer | undefined;
  #isRequested = false;
  #isClosed = false;
  #failures = 0;
  #failure = "";

  /** @param action starts the text of a problem, for example `forget deleted nodes` */
  constructor(action: string, context: PassContext, pass: () => Promise<"done" | "again">) {
    this.#action = action;
    this.#context = context;
    this.#pass = pass;
  }

  /** Starts a pass now, or after the current one. */
  request(): void {
    this.#isRequested = true;
    if (this.#running || this.#isClosed) return;
    this.#timer?.cancel();
    this.#isRequested = false;
    this.#running = this.#attempt().then((result) => {
      this.#running = undefined;
      if (this.#isClosed) return;
      const delayMs = result === "done" ? passLimits.dutyEveryMs : passLimits.dutyRetryMs;
      this.#timer = this.#context.clock.setTimer(this.#isRequested ? 0 : delayMs, () => this.request());
    });
  }

  /** A single failure is no problem yet, because it may be a conflict or the restart of a server. */
  problems(): readonly string[] {
    return this.#failures > 1 ? [`${this.#action}: ${this.#failure}`] : [];
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#running;
  }

  async #attempt(): Promise<"done" | "again"> {
    try {
      const result = await this.#pass();
      this.#failures = 0;
      return result;
    } catch (error) {
      const { cluster, log } = this.#context;
      if (this.#failures++ === 0 && !this.#isClosed)
        log.warn({ error, cluster }, `${this.#action}; retrying`);
      this.#failure = messageOf(error);
      return "again";
    }
  }
}

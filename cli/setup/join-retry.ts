/** Repeats the steps of `heddle join` that need a server, so that a boot script needs no loop of its own. */
import { backoffMs, type Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { isPassingRefusal } from "../../control/index.ts";

const pauseMinMs = 500;
const pauseMaxMs = 8000;

export class JoinRetry {
  readonly #forMs: number;
  readonly #endMs: number;
  readonly #clock: Pick<Clock, "monotonicMs" | "sleep">;
  readonly #notify: (line: string) => void;

  /** @param forMs the time for all steps together */
  constructor(forMs: number, clock: Pick<Clock, "monotonicMs" | "sleep">, notify: (line: string) => void) {
    this.#forMs = forMs;
    this.#endMs = clock.monotonicMs() + forMs;
    this.#clock = clock;
    this.#notify = notify;
  }

  get leftMs(): number {
    return Math.max(0, this.#endMs - this.#clock.monotonicMs());
  }

  /** @throws a refusal that needs an operator at once, and any other when the time is over */
  async run<T>(step: () => Promise<T>): Promise<T> {
    let shown: string | undefined;
    for (let failures = 0; ; failures++) {
      try {
        return await step();
      } catch (error) {
        if (!isPassingRefusal(error) || this.#forMs === 0) throw error;
        const [cause = ""] = error.summary.split(";", 1);
        if (this.leftMs === 0) throw this.#givenUp(error, cause);
        if (cause !== shown) this.#notify(`${printable(cause)}; retrying for ${formatDuration(this.leftMs)}`);
        shown = cause;
      }
      // Machines that boot together must not retry together.
      const pauseMs = backoffMs(pauseMinMs, pauseMaxMs, failures) * (0.5 + Math.random() / 2);
      await this.#clock.sleep(Math.min(pauseMs, this.leftMs));
    }
  }

  #givenUp(error: FabricError, cause: string): FabricError {
    return new FabricError(error.code, `${cause}, also after ${formatDuration(this.#forMs)}`, {
      fix: error.fix ?? "see `heddle status --fabric` on a server, and run this command again",
      cause: error,
    });
  }
}

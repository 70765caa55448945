/** Logs failed questions: one line per kind of failure and interval, since an unreachable upstream fails every name. */
import { type Clock, RepeatFilter } from "../base/clock/index.ts";
import { isFabricError } from "../base/errors/index.ts";
import type { LogLevel } from "./options.ts";
import type { Question } from "./wire/message.ts";
import { typeName } from "./wire/numbers.ts";

type Log = (level: LogLevel, message: string, details: Readonly<Record<string, unknown>>) => void;

export class FailureLog {
  readonly #log: Log;
  readonly #repeats: RepeatFilter;

  constructor(log: Log, clock: Clock) {
    this.#log = log;
    this.#repeats = new RepeatFilter(clock);
  }

  note({ name, type }: Question, error: unknown): void {
    this.#repeats.pass(isFabricError(error) ? error.code : "defect", (dropped) =>
      this.#log("warn", "answer a DNS query", {
        name,
        type: typeName(type),
        error,
        ...(dropped > 0 && { failedSinceLast: dropped }),
      }),
    );
  }
}

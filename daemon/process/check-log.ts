/**
 * Logs one line per change of a check's status. A check that flaps gets a few lines, and then one per interval with its
 * current status, so its last line is never wrong for long.
 *
 * Cost: one timer per check that changed in the current interval.
 */
import type { Clock, Timer } from "../../base/clock/index.ts";
import { type CheckRecord, isMaintenanceCheck } from "../../registry/index.ts";
import type { Log } from "./log.ts";

export const checkLogLimits = {
  /** Changes of one check that are logged within an interval; further ones share one line at its end. */
  linesMax: 10,
  /** Interval in which the changes of a check are counted. */
  intervalMs: 60_000,
  /** Characters of a check's output in the log. */
  outputCharsMax: 300,
} as const;

interface Interval {
  readonly timer: Timer;
  readonly linesMax: number;
  changes: number;
  last: CheckRecord;
}

export class CheckLog {
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #intervals = new Map<string, Interval>();

  constructor(log: Log, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Takes every update of a check. `before` is undefined for a new check, and `after` for a removed one. */
  note(before: CheckRecord | undefined, after: CheckRecord | undefined): void {
    const check = after ?? before;
    if (!check) return;
    if (!before || !after) {
      if (isMaintenanceCheck(check))
        this.#log.info(fieldsOf(check), after ? "maintenance began" : "maintenance ended");
    } else if (before.status !== after.status) this.#changed(after, { was: before.status });
    // A check starts as critical, so one that never passes has no change.
    else if (after.status !== "passing" && before.output === "" && after.output !== "")
      this.#changed(after, {});
  }

  close(): void {
    for (const { timer } of this.#intervals.values()) timer.cancel();
    this.#intervals.clear();
  }

  #changed(check: CheckRecord, fields: object): void {
    const interval = this.#intervals.get(keyOf(check)) ?? this.#begin(check, checkLogLimits.linesMax);
    interval.last = check;
    if (++interval.changes <= interval.linesMax) this.#write(check, `check is ${check.status}`, fields);
  }

  #begin(check: CheckRecord, linesMax: number): Interval {
    const timer = this.#clock.setTimer(checkLogLimits.intervalMs, () => this.#end(interval));
    const interval: Interval = { timer, linesMax, changes: 0, last: check };
    this.#intervals.set(keyOf(check), interval);
    return interval;
  }

  #end({ last, changes, linesMax }: Interval): void {
    this.#intervals.delete(keyOf(last));
    if (changes > linesMax)
      this.#write(last, `check is ${last.status} after flapping`, { changesSinceLast: changes - linesMax });
    if (changes > checkLogLimits.linesMax) this.#begin(last, 0);
  }

  #write(check: CheckRecord, message: string, fields: object): void {
    this.#log[check.status === "passing" ? "info" : "warn"](fieldsOf(check, fields), message);
  }
}

function keyOf({ node, id }: CheckRecord): string {
  return `${node}\0${id}`;
}

function fieldsOf({ node, id, serviceName, output }: CheckRecord, more: object = {}): object {
  const { outputCharsMax: max } = checkLogLimits;
  const text = output.trim();
  return {
    check: id,
    ...(serviceName !== "" && { service: serviceName }),
    node,
    ...more,
    ...(text !== "" && { output: text.length > max ? `${text.slice(0, max).toWellFormed()}…` : text }),
  };
}

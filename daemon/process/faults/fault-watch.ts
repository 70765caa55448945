/**
 * Takes every error of a process that no code handles. A defect that a guard has contained (base/defects) is logged and counted.
 * Any other error is logged and recorded, and ends the process, because nobody knows what work it has left hanging.
 */
import { type Clock, RepeatFilter } from "../../../base/clock/index.ts";
import { type Defect, onDefect } from "../../../base/defects/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { exitNow } from "../../../base/files/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { crashLimits } from "../limits.ts";
import type { Log } from "../log.ts";
import { type Role, runningProcesses } from "../pid-file.ts";
import { version } from "../version.ts";
import { crashProblem } from "./crash-problems.ts";
import {
  type CrashRecord,
  readCrashRecord,
  recentCrashes,
  sinceBootMs,
  withCrash,
  writeCrashRecord,
} from "./crash-record.ts";

export interface FaultWatchOptions {
  readonly role: Role;
  /** The caller has claimed the role there. */
  readonly runDir: string;
  readonly log: Log;
  readonly clock: Clock;
  /** True under systemd. Otherwise a person reads why a start is refused, and it leaves no record. */
  readonly isUnattended: boolean;
}

/** True once this process records its own end. */
let isInstalled = false;

/** Records an unattended start that has failed before it could claim its role, as with a mistake in the configuration. Never throws. */
export function recordRefusal(runDir: string, role: Role, error: unknown): void {
  if (isInstalled || !isFabricError(error) || error.code === "DAEMON_ALREADY_RUNNING") return;
  try {
    if (runningProcesses(runDir).some((running) => running.role === role)) return;
    const record = continuedRecord(runDir, role);
    writeCrashRecord(runDir, role, { ...record, ended: { kind: "refusal", error: errorWords(error) } });
  } catch {
    // The run directory is missing or belongs to another user, and the caller prints the error.
  }
}

/** Counts the end of the previous process as a crash, if that process was not asked to stop. */
function continuedRecord(runDir: string, role: Role, onKilled?: (pid: number) => void): CrashRecord {
  const stored = readCrashRecord(runDir, role);
  // Another release starts without the crashes of this one.
  if (stored?.version !== version) return { version, crashesMs: [] };
  if (stored.pid === undefined) return stored;
  onKilled?.(stored.pid);
  return withCrash(stored, sinceBootMs());
}

export class FaultWatch {
  readonly #options: FaultWatchOptions;
  readonly #repeats: RepeatFilter;
  readonly #previous: CrashRecord;
  #record: CrashRecord;
  #defects = 0;
  #lastDefect: { readonly words: string; readonly atMs: number } | undefined;
  #unfinished: string | undefined;

  constructor(options: FaultWatchOptions) {
    const { role, runDir, log, clock } = options;
    this.#options = options;
    this.#repeats = new RepeatFilter(clock);
    this.#record = continuedRecord(runDir, role, (previous) =>
      log.warn(
        { previous },
        "the previous process ended without an error, as after SIGKILL or a lack of memory",
      ),
    );
    this.#previous = this.#record;
    this.#save({ ...this.#record, pid: process.pid, ended: undefined });
  }

  /** Takes the errors of this thread until it ends. */
  install(): this {
    isInstalled = true;
    onDefect((defect) => this.contained(defect));
    process.on("uncaughtException", (error) => {
      this.failed(error);
      this.#options.log.error({ error, defect: "fatal" }, "an uncaught error ends this process");
      exitNow(1);
    });
    return this;
  }

  get defects(): number {
    return this.#defects;
  }

  get crashes(): number {
    return recentCrashes(this.#record, sinceBootMs()).length;
  }

  contained({ action, error, isUnfinished }: Defect): void {
    const { log, clock } = this.#options;
    const words = `${action}: ${errorWords(error)}`;
    this.#defects++;
    this.#lastDefect = { words, atMs: clock.monotonicMs() };
    if (isUnfinished) this.#unfinished ??= words;
    this.#repeats.pass(action, (dropped) =>
      log.error(
        { error, defect: "contained", ...(dropped > 0 && { failedSinceLast: dropped }) },
        `${action}: an internal error occurred; the process goes on`,
      ),
    );
  }

  /** From now on, the end of the process is no crash, even if it is killed because the stop takes too long. */
  stopping(): void {
    if (this.#record.pid !== undefined) this.#save({ ...this.#record, pid: undefined });
  }

  /** Records the error with which the process is about to end. */
  failed(error: unknown): void {
    if (this.#record.pid !== undefined) this.#save(withCrash(this.#record, sinceBootMs(), errorWords(error)));
  }

  /** A start that ends with a cause and a fix, such as a port in use, is no crash. */
  failedToStart(error: unknown): void {
    if (!isFabricError(error) || this.#record.pid === undefined) this.failed(error);
    else if (!this.#options.isUnattended) this.#save(this.#previous);
    else
      this.#save({ ...this.#record, pid: undefined, ended: { kind: "refusal", error: errorWords(error) } });
  }

  crashProblem(): Problem | undefined {
    return crashProblem(this.#options.role, this.#record, sinceBootMs());
  }

  defectProblem(): Problem | undefined {
    const { role, clock } = this.#options;
    if (this.#unfinished !== undefined)
      return { code: "process-defect", facts: { kind: "unfinished", role, error: this.#unfinished } };
    const { calmMs } = crashLimits;
    const last = this.#lastDefect;
    if (!last || clock.monotonicMs() - last.atMs >= calmMs) return undefined;
    return { code: "process-defect", facts: { kind: "contained", error: last.words, calmMs } };
  }

  #save(record: CrashRecord): void {
    const { runDir, role, log } = this.#options;
    this.#record = record;
    try {
      writeCrashRecord(runDir, role, record);
    } catch (error) {
      log.warn({ error }, "write the record of crashes");
    }
  }
}

/** Returns one line. Anything can be thrown, even a value that has no text. */
function errorWords(error: unknown): string {
  const text = isFabricError(error)
    ? error.message
    : typeof error === "string" || error instanceof Error
      ? String(error)
      : `a thrown ${typeof error}`;
  const [line = ""] = text.split("\n", 1);
  const { errorCharsMax } = crashLimits;
  return line.length > errorCharsMax ? `${line.slice(0, errorCharsMax).toWellFormed()}…` : line;
}

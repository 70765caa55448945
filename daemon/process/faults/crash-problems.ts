/** Words the record of crashes for the status and for `heddle doctor`. */
import type { Problem } from "../../../base/problems/index.ts";
import { count, formatDuration, shellWord } from "../../../base/text/index.ts";
import { crashLimits } from "../limits.ts";
import { type Role, roles, runningProcesses } from "../pid-file.ts";
import {
  type CrashRecord,
  crashRecordPath,
  readCrashRecord,
  recentCrashes,
  sinceBootMs,
  withCrash,
} from "./crash-record.ts";

const unitOf = (role: Role) => (role === "up" ? "heddle" : `heddle-${role}`);

/** Returns a problem from the third crash within a day, until the process has been calm for a while. Pure. */
export function crashProblem(role: Role, record: CrashRecord, nowMs: number): Problem | undefined {
  const { crashesToReport, calmMs } = crashLimits;
  const crashes = recentCrashes(record, nowMs);
  if (crashes.length < crashesToReport || nowMs - (crashes.at(-1) ?? 0) >= calmMs) return undefined;
  return {
    code: "process-crashing",
    summary: `heddle ${role} ${crashWords(record, nowMs)}`,
    fix: `${whereToLook(role, record)}; this problem ends ${formatDuration(calmMs)} after the last crash`,
  };
}

/** Returns a sentence for each running process whose crashes are no problem, or no longer one. */
export function crashNotes(runDir: string): readonly string[] {
  const nowMs = sinceBootMs();
  return runningProcesses(runDir).flatMap(({ role }) => {
    const record = readCrashRecord(runDir, role);
    if (!record || recentCrashes(record, nowMs).length === 0 || crashProblem(role, record, nowMs)) return [];
    return `heddle ${role} ${crashWords(record, nowMs)}`;
  });
}

/** Returns a problem for each process that has ended without being asked to, and whose work no other process does. */
export function endedProcesses(runDir: string): readonly Problem[] {
  const running = runningProcesses(runDir);
  const nowMs = sinceBootMs();
  return roles.flatMap((role): Problem | [] | Problem[] => {
    if (running.some((other) => other.role === role || other.role === "up" || role === "up")) return [];
    const stored = readCrashRecord(runDir, role);
    const record = stored?.pid === undefined ? stored : withCrash(stored, nowMs);
    if (!record?.ended) return [];
    // `heddle down` would also stop the process of the other role.
    const forget = running.length === 0 ? "heddle down" : `rm ${shellWord(crashRecordPath(runDir, role))}`;
    const start = `start it with \`systemctl start ${shellWord(unitOf(role))}\`, or run \`${forget}\` if it is no longer needed`;
    const [state, advice] =
      record.ended.kind === "refusal"
        ? [`its start failed: ${record.ended.error}`, "remove that cause"]
        : [`it ${crashWords(record, nowMs)}`, whereToLook(role, record)];
    return {
      code: "process-ended",
      summary: `heddle ${role} does not run; ${state}`,
      fix: `${advice}; then ${start}`,
    };
  });
}

export function restartAdvice(role: Role): string {
  return `restart the process, as with \`systemctl restart ${shellWord(unitOf(role))}\``;
}

function crashWords(record: CrashRecord, nowMs: number): string {
  const { crashesKeptMax, crashMemoryMs } = crashLimits;
  const { length } = recentCrashes(record, nowMs);
  const times = `${length === crashesKeptMax ? "at least " : ""}${count(length, "time")}`;
  const head = `has crashed ${times} within ${formatDuration(crashMemoryMs)}`;
  if (!record.wasKilled) return `${head}, last with ${record.error}`;
  const earlier = record.error === undefined ? "" : `, and earlier with ${record.error}`;
  return `${head}, last without an error, as after SIGKILL or a lack of memory${earlier}`;
}

function whereToLook(role: Role, { wasKilled }: CrashRecord): string {
  const log = `\`journalctl -u ${shellWord(unitOf(role))}\``;
  return wasKilled
    ? `find out what ended it with ${log} and \`journalctl -k\`, which shows a lack of memory`
    : `report the error with its stack trace from ${log}`;
}

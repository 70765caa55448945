/** Finds the problems in the record of crashes, for the status and for `heddle doctor`. */
import { crashWords, type Problem } from "../../../base/problems/index.ts";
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

/** Returns a problem from the third crash within a day, until the process has been calm for a while. Pure. */
export function crashProblem(role: Role, record: CrashRecord, nowMs: number): Problem | undefined {
  const { crashesToReport, calmMs } = crashLimits;
  const crashes = recentCrashes(record, nowMs);
  if (crashes.length < crashesToReport || nowMs - (crashes.at(-1) ?? 0) >= calmMs) return undefined;
  return { code: "process-crashing", facts: { ...crashesOf(role, record, nowMs), calmMs } };
}

/** Returns a sentence for each running process whose crashes are no problem, or no longer one. */
export function crashNotes(runDir: string): readonly string[] {
  const nowMs = sinceBootMs();
  return runningProcesses(runDir).flatMap(({ role }) => {
    const record = readCrashRecord(runDir, role);
    if (!record || recentCrashes(record, nowMs).length === 0 || crashProblem(role, record, nowMs)) return [];
    return `heddle ${role} ${crashWords(crashesOf(role, record, nowMs))}`;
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
    const recordPath = running.length === 0 ? undefined : crashRecordPath(runDir, role);
    const refusal = record.ended.kind === "refusal" ? record.ended.error : undefined;
    return { code: "process-ended", facts: { ...crashesOf(role, record, nowMs), refusal, recordPath } };
  });
}

function crashesOf(role: Role, record: CrashRecord, nowMs: number) {
  const { length: crashes } = recentCrashes(record, nowMs);
  const { crashesKeptMax, crashMemoryMs: withinMs } = crashLimits;
  return { ...record, role, crashes, withinMs, mayBeMore: crashes === crashesKeptMax };
}

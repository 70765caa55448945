/** Examines the records of backups for the status of the fabric. Pure. */
import type { FabricProblem, FabricStatus } from "../../../api/index.ts";
import { fabricProblem } from "../../process/index.ts";
import type { BackupRecord } from "./backup-log.ts";
import { backupLimits } from "./limits.ts";

type Backups = NonNullable<FabricStatus["backups"]>;

/** A server that is not among the expected `servers` owes no backups, unless no other server makes any. */
export function examineBackups(
  records: readonly BackupRecord[],
  servers: readonly { readonly name: string }[],
  nowMs: number,
): { readonly backups: Backups; readonly problems: readonly FabricProblem[] } {
  const isExpected = ({ server }: BackupRecord) => servers.some(({ name }) => name === server);
  const scheduled = records.filter(({ schedule }) => schedule);
  const watched = scheduled.some(isExpected) ? scheduled.filter(isExpected) : scheduled;
  const backups = records.map((record): Backups[number] => ({
    server: record.server,
    state: watched.includes(record) ? stateOf(record, nowMs) : "unwatched",
    ...(record.good && { goodAtMs: record.good.atMs, file: record.good.file }),
    ...(record.schedule && { everyMs: record.schedule.everyMs }),
  }));
  return { backups, problems: watched.flatMap((each) => problemOf(each, isExpected(each), nowMs) ?? []) };
}

function stateOf({ schedule }: BackupRecord, nowMs: number): Backups[number]["state"] {
  if (schedule && nowMs > overdueAtMs(schedule)) return "overdue";
  return schedule?.failure ? "failed" : "ok";
}

function overdueAtMs({ ranAtMs, everyMs }: NonNullable<BackupRecord["schedule"]>): number {
  return ranAtMs + backupLimits.backupIntervalsMax * everyMs;
}

function problemOf(record: BackupRecord, isExpected: boolean, nowMs: number): FabricProblem | undefined {
  const { server, good, schedule } = record;
  const state = stateOf(record, nowMs);
  if (!schedule || state === "ok") return undefined;
  const { failure, everyMs, ranAtMs } = schedule;
  const facts = { server, isExpected, goodAgeMs: good && nowMs - good.atMs };
  const about = { kind: "backup", subject: server } as const;
  if (failure && state === "failed") {
    const code = failure.isSaved ? "backup-command-failed" : "backup-failed";
    return fabricProblem({ code, facts, ...about, output: failure.message, sinceMs: failure.sinceMs });
  }
  const overdue = { ...facts, everyMs, ageMs: nowMs - ranAtMs };
  return fabricProblem({ code: "backup-overdue", facts: overdue, ...about, sinceMs: overdueAtMs(schedule) });
}

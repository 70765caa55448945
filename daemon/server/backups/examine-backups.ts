/** Examines the records of backups for the status of the fabric. Pure. */
import type { FabricProblem, FabricStatus } from "../../../api/index.ts";
import { ago, formatAge, formatDuration, shellWord } from "../../../base/text/index.ts";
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
  const last = good ? `its last good backup was ${ago(nowMs - good.atMs)}` : "it has made no good backup";
  const host = isExpected ? server : "a server's host";
  const ended = `if you have ended these backups, run \`heddle snapshot unwatch ${shellWord(server)}\``;
  const about = { kind: "backup", subject: server } as const;
  if (failure?.isSaved && state === "failed")
    return {
      code: "backup-command-failed",
      ...about,
      summary: `the backup-command of ${server} has failed, so its last backup may exist only there`,
      output: failure.message,
      fix: `correct the command in /etc/heddle/heddle.yaml or its destination, then run \`systemctl start heddle-backup\` or your own backup job on ${host}`,
      sinceMs: failure.sinceMs,
    };
  if (failure && state === "failed")
    return {
      code: "backup-failed",
      ...about,
      summary: `the backup on ${server} has failed; ${last}`,
      output: failure.message,
      fix: `correct the cause, then run \`systemctl start heddle-backup\` or your own backup job on ${host}; ${ended}`,
      sinceMs: failure.sinceMs,
    };
  return {
    code: "backup-overdue",
    ...about,
    summary: `${server} has reported no backup for ${formatAge(nowMs - ranAtMs)}, but one is due every ${formatDuration(everyMs)}; ${last}`,
    fix: `run \`systemctl enable --now heddle-backup.timer\` and \`systemctl start heddle-backup\` on ${host}, or repair your own backup job; ${ended}`,
    sinceMs: overdueAtMs(schedule),
  };
}

import { expect, onTestFinished, test } from "vitest";
import { FabricError } from "../../../base/errors/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { gated } from "../../../test/fixtures/gated-store.ts";
import { BackupLog } from "./backup-log.ts";
import { examineBackups } from "./examine-backups.ts";
import { backupLimits } from "./limits.ts";

const hourMs = 3_600_000;
const hourly = { file: "/backups/1", everyMs: hourMs };
const failed = { ...hourly, error: "no space left on device" };

/** `log` belongs to the server that gets the reports; `examine` asks another one by default. */
function openLogs() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const disk = { isFull: false };
  const beforeTxn = async () => {
    if (disk.isFull) throw new FabricError("STORE_UNAVAILABLE", "the disk is full");
  };
  const log = new BackupLog(gated(store, { beforeTxn }), clock);
  onTestFinished(() => log.close());
  const examine = async (servers = ["s1", "s2"], asked = new BackupLog(store, clock)) =>
    examineBackups(
      await asked.read(),
      servers.map((name) => ({ name })),
      clock.wallMs(),
    );
  const troubled = async (servers?: string[]) =>
    (await examine(servers)).problems.map(({ subject }) => subject);
  return { clock, disk, log, examine, troubled };
}

test("a fabric without backups, or with only a manual one, has no problem at any age", async () => {
  const { clock, log, examine } = openLogs();
  expect(await examine()).toEqual({ backups: [], problems: [] });
  await log.record("s1", { file: "/root/before-upgrade" });
  const backup = { server: "s1", state: "unwatched", goodAtMs: clock.wallMs(), file: "/root/before-upgrade" };
  clock.jumpWall(1000 * hourMs);
  expect(await examine()).toEqual({ backups: [backup], problems: [] });
});

test("a failure is a problem at once, keeps the last good backup, and ends with the next regular one", async () => {
  const { clock, log, examine, troubled } = openLogs();
  await log.record("s1", hourly);
  const goodAtMs = clock.wallMs();
  for (let run = 0; run < 3; run++) {
    clock.jumpWall(hourMs);
    await log.record("s1", failed);
  }
  expect(await examine()).toMatchObject({
    backups: [{ state: "failed", goodAtMs }],
    problems: [{ kind: "backup", subject: "s1", output: failed.error, sinceMs: goodAtMs + hourMs }],
  });
  await log.record("s1", { file: "/tmp/by-hand" });
  await log.record("s2", hourly);
  expect(await troubled()).toEqual(["s1"]);
  await log.record("s1", hourly);
  expect(await troubled()).toEqual([]);
});

test("a timer that has stopped is a problem after two intervals, until the operator ends the watch", async () => {
  const { clock, log, examine, troubled } = openLogs();
  for (const server of ["s1", "s2"]) await log.record(server, hourly);
  clock.jumpWall(2 * hourMs);
  expect(await troubled()).toEqual([]);
  clock.jumpWall(1);
  expect(await troubled()).toEqual(["s2", "s1"]);
  await expect(log.unwatch("s3")).rejects.toThrow("name one of s2, s1");
  expect(await log.unwatch("s2")).toEqual(["s2"]);
  expect(await troubled()).toEqual(["s1"]);
  expect(await log.unwatch(undefined)).toEqual(["s1"]);
  expect((await examine()).backups).toMatchObject(Array(2).fill({ state: "unwatched", file: hourly.file }));
});

test("a forgotten server owes no backups, unless it was the only one that made them", async () => {
  const { clock, log, troubled } = openLogs();
  await log.record("retired", hourly);
  clock.jumpWall(3 * hourMs);
  expect(await troubled(["s1"])).toEqual(["retired"]);
  await log.record("s1", hourly);
  expect(await troubled(["s1"])).toEqual([]);
});

test("a failure that the store refuses shows on its server at once, and on the others later", async () => {
  const { clock, disk, log, examine, troubled } = openLogs();
  disk.isFull = true;
  await expect(log.record("s1", failed)).rejects.toThrow("the disk is full");
  await clock.advance(backupLimits.backupRecordRetryMs);
  expect((await examine(["s1"], log)).problems).toMatchObject([{ output: failed.error }]);
  disk.isFull = false;
  await clock.advance(backupLimits.backupRecordRetryMs);
  await expect.poll(() => troubled()).toEqual(["s1"]);
});

test("the log keeps the servers that reported last", async () => {
  const { log } = openLogs();
  for (let n = 0; n <= backupLimits.backupServersMax; n++) await log.record(`s${n}`, hourly);
  expect((await log.read()).at(-1)?.server).toBe("s1");
});

test("a backup that a wrong clock has dated next year becomes overdue like any other", async () => {
  const { clock, log, examine } = openLogs();
  const yearMs = 365 * 24 * hourMs;
  clock.jumpWall(yearMs);
  await log.record("s1", hourly);
  clock.jumpWall(-yearMs);
  const goodAtMs = clock.wallMs();
  await clock.advance(hourMs);
  expect(await examine(["s1"], log)).toMatchObject({ backups: [{ state: "ok", goodAtMs }], problems: [] });
  await clock.advance(2 * hourMs);
  expect((await examine(["s1"], log)).problems).toMatchObject([{ code: "backup-overdue" }]);
});

import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { runFor } from "../test/fakes/running-time.ts";
import { MemoryStore } from "./memory/memory-store.ts";
import { parseRecord, putRecord } from "./record.ts";
import { RunningTime, runningTimeKey } from "./running-time.ts";
import { readKeys } from "./update.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;

function open() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const write = async () => (await store.txn({ success: [putRecord("a", 1)] })).revision;
  const load = () => new RunningTime(store, clock).load();
  /** Runs a server for the given time. */
  const serve = async (ms: number) => {
    const runner = new RunningTime(store, clock).keep(() => expect.unreachable());
    await clock.advance(ms);
    await runner.close();
  };
  return { clock, store, write, load, serve };
}

test("a revision ages with the monotonic clock, whatever the wall clock does", async () => {
  const { clock, write, load } = open();
  const revision = await write();
  const time = await load();
  expect(time.hasLasted(revision, 1)).toBe(false);
  clock.jumpWall(730 * dayMs);
  await clock.advance(hourMs - 1);
  expect(time.hasLasted(revision, hourMs)).toBe(false);
  clock.jumpWall(-1000 * dayMs);
  await clock.advance(1);
  expect([time.hasLasted(revision, hourMs), time.hasLasted(await write(), 1)]).toEqual([true, false]);
});

test("servers that restart every 90 s still age a record, and the time without a server does not count", async () => {
  const { clock, write, load, serve } = open();
  const revision = await write();
  for (let starts = 0; starts < 61; starts++) {
    await serve(90_000);
    await clock.advance(dayMs);
  }
  const time = await load();
  expect([time.hasLasted(revision, hourMs), time.hasLasted(revision, 1.6 * hourMs)]).toEqual([true, false]);
});

test("a server that runs for a day saves its count about once per hour", async () => {
  const { store, serve } = open();
  await serve(dayMs);
  const [item] = await readKeys(store, [runningTimeKey]);
  expect(item?.version).toBeGreaterThan(24);
  expect(item?.version).toBeLessThan(40);
});

test("the count goes on after a failed write, also if that was applied", async () => {
  const { clock, store, write, load } = open();
  const revision = await write();
  const onFailure = vi.fn();
  const runner = new RunningTime(store, clock).keep(onFailure);
  await clock.advance(1);
  const txn = store.txn.bind(store);
  vi.spyOn(store, "txn").mockImplementationOnce(async (lost) => {
    await txn(lost);
    throw new Error("no answer");
  });
  await clock.advance(3 * hourMs);
  await runner.close();
  expect([onFailure.mock.calls.length, (await load()).hasLasted(revision, hourMs)]).toEqual([1, true]);
});

test.each([
  ["of another store", { storeId: "other", ranMs: 9 * dayMs, marks: [[99, 0]] }],
  ["that is damaged", { marks: 7 }],
])("a record %s proves nothing, and is replaced", async (_, record) => {
  const { store, write, load } = open();
  const revision = await write();
  await store.txn({ success: [putRecord(runningTimeKey, record)] });
  expect((await load()).hasLasted(revision, 1)).toBe(false);
  await runFor(store, dayMs);
  expect((await load()).hasLasted(revision, dayMs)).toBe(true);
});

test("ten years take fewer than 1,000 marks", async () => {
  const { store, write } = open();
  let nowMs = 0;
  const time = await new RunningTime(
    store,
    Object.assign(new ManualClock(), { monotonicMs: () => nowMs }),
  ).load();
  const revision = await write();
  for (let hours = 0; hours < 87_600; hours += 4) {
    time.hasLasted(revision + hours, 0);
    nowMs += 4 * hourMs;
  }
  await time.save();
  const [item] = await readKeys(store, [runningTimeKey]);
  expect(item && parseRecord<{ marks: unknown[] }>(item).marks.length).toBeLessThan(1000);
  expect(time.hasLasted(revision, 3650 * dayMs)).toBe(true);
});

test("an age is never overstated, and lacks a 32nd or a second at most", async () => {
  const gaps = fc.array(fc.oneof(fc.nat(2000), fc.nat(dayMs), fc.nat(400 * dayMs)), {
    maxLength: 200,
    size: "max",
  });
  await fc.assert(
    fc.property(gaps, (gapsMs) => {
      let nowMs = 0;
      const time = new RunningTime(
        new MemoryStore(),
        Object.assign(new ManualClock(), { monotonicMs: () => nowMs }),
      );
      const writtenAtMs = gapsMs.map((gapMs, revision) => {
        time.hasLasted(revision, 0);
        nowMs += gapMs;
        return nowMs - gapMs;
      });
      return writtenAtMs.every((atMs, revision) => {
        const ageMs = nowMs - atMs;
        return (
          !time.hasLasted(revision, ageMs + 1) && time.hasLasted(revision, ageMs - Math.max(1000, ageMs / 32))
        );
      });
    }),
  );
});

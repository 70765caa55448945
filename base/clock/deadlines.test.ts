/** Shared timers: never early, late by at most a 64th, and cancelled when the last waiter leaves. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { Deadlines } from "./deadlines.ts";
import type { Clock } from "./index.ts";

test("an item is due after its delay, and never once it is removed", async () => {
  const clock = new ManualClock();
  const deadlines = new Deadlines(clock);
  const due: string[] = [];
  deadlines.of({ due: () => due.push("kept") }).set(1000);
  const removed = deadlines.of({ due: () => due.push("removed") });
  removed.set(1000);
  removed.cancel();
  await clock.advance(999);
  expect(due).toEqual([]);
  await clock.advance(20);
  expect(due).toEqual(["kept"]);
});

test("each item is notified once, within a 64th of its delay, and not after its removal", async () => {
  const waits = fc.array(fc.record({ delayMs: fc.integer({ min: 1, max: 700_000 }), removed: fc.boolean() }));
  await fc.assert(
    fc.property(waits, async (all) => {
      const clock = new ManualClock();
      const deadlines = new Deadlines(clock);
      const waiting = all.map(({ delayMs, removed }) => {
        const times: number[] = [];
        const deadline = deadlines.of({ due: () => times.push(clock.monotonicMs()) });
        deadline.set(1000);
        return { times, deadline, delayMs, removed };
      });
      for (const { deadline, delayMs } of waiting) deadline.set(delayMs);
      for (const { deadline, removed } of waiting) if (removed) deadline.cancel();
      const notified = waiting.map(({ times }) => times);
      await clock.advance(800_000);
      for (const [i, { delayMs, removed }] of all.entries()) {
        const [atMs = Number.NaN] = notified[i] ?? [];
        expect(notified[i]).toHaveLength(removed ? 0 : 1);
        if (!removed) expect(atMs).toBeGreaterThanOrEqual(delayMs);
        if (!removed) expect(atMs).toBeLessThanOrEqual(Math.max(delayMs + 1, delayMs * (1 + 1 / 64)));
      }
    }),
    { numRuns: 50 },
  );
});

test("ten thousand waits of a minute share a few timers; removing the last one cancels its timer", () => {
  let timers = 0;
  const clock: Pick<Clock, "monotonicMs" | "setTimer"> = {
    monotonicMs: () => 0,
    setTimer: () => {
      timers++;
      return { cancel: () => void timers-- };
    },
  };
  const deadlines = new Deadlines(clock);
  const all = Array.from({ length: 10_000 }, () => deadlines.of({ due: () => undefined }));
  for (const [i, deadline] of all.entries()) deadline.set(60_000 + i / 4);
  expect(timers).toBeLessThan(20);
  for (const deadline of all) deadline.cancel();
  expect(timers).toBe(0);
});

test("a notified item can set its deadline again, and cancel one that shares its timer", async () => {
  const clock = new ManualClock();
  const deadlines = new Deadlines(clock);
  const due: string[] = [];
  const first = deadlines.of({
    due: () => {
      if (due.push("first") === 1) first.set(0);
      second.cancel();
    },
  });
  const second = deadlines.of({ due: () => due.push("second") });
  const third = deadlines.of({ due: () => due.push("third") });
  for (const deadline of [first, second, third]) deadline.set(1000);
  await clock.advance(2000);
  expect(due).toEqual(["first", "third", "first"]);
  expect([first, second, third].map(({ isSet }) => isSet)).toEqual([false, false, false]);
});

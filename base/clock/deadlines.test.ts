/** Shared timers: never early, late by at most a 64th, and cancelled when the last waiter leaves. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { Deadlines } from "./deadlines.ts";
import type { Clock } from "./index.ts";

test("an item is due after its delay, and never once it is removed", async () => {
  const clock = new ManualClock();
  const deadlines = new Deadlines(clock);
  const due: string[] = [];
  deadlines.add({ due: () => due.push("kept") }, 1000);
  const removed = { due: () => due.push("removed") };
  deadlines.remove(removed, deadlines.add(removed, 1000));
  await clock.advance(999);
  expect(due).toEqual([]);
  await clock.advance(20);
  expect(due).toEqual(["kept"]);
});

test("each item is notified once, within a 64th of its delay, and not after its removal", async () => {
  const waits = fc.array(fc.record({ delayMs: fc.integer({ min: 1, max: 700_000 }), removed: fc.boolean() }));
  await fc.assert(
    fc.asyncProperty(waits, async (all) => {
      const clock = new ManualClock();
      const deadlines = new Deadlines(clock);
      const notified = all.map(({ delayMs, removed }) => {
        const times: number[] = [];
        const item = { due: () => times.push(clock.monotonicMs()) };
        const atMs = deadlines.add(item, delayMs);
        if (removed) deadlines.remove(item, atMs);
        return times;
      });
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
  const items = Array.from({ length: 10_000 }, (_, i) => ({ due: () => undefined, delayMs: 60_000 + i / 4 }));
  const added = items.map((item) => [item, deadlines.add(item, item.delayMs)] as const);
  expect(timers).toBeLessThan(20);
  for (const [item, atMs] of added) deadlines.remove(item, atMs);
  expect(timers).toBe(0);
});

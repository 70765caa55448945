import fc from "fast-check";
import { expect, test } from "vitest";
import { newBooking, type Pace, ProbeSchedule } from "./probe-schedule.ts";

const targetsOf = (count: number) =>
  Array.from({ length: count }, (_, id) => ({ id, booking: newBooking() }));

test("new targets take their first turn at once, and then share the resting rate", () => {
  const schedule = new ProbeSchedule(100, 2);
  const targets = targetsOf(6);
  const turn = (pace: (id: number) => Pace = () => 1) =>
    schedule.advance(targets, ({ id }) => pace(id)).map(({ id }) => id);
  expect([turn(), turn(), turn(), turn(), turn()]).toEqual([
    [0, 1, 2, 3, 4, 5],
    [0, 1],
    [2, 3],
    [4, 5],
    [0, 1],
  ]);
  expect(turn((id) => (id === 5 ? "quick" : 1))).toEqual([2, 3, 5]);
});

test("no target's turn comes later than announced, however the targets and their paces change", () => {
  const pace = fc.oneof(fc.constant("quick" as const), fc.integer({ min: 1, max: 5 }));
  fc.assert(
    fc.property(
      fc.array(fc.array(pace, { maxLength: 30, size: "max" }), { maxLength: 60, size: "max" }),
      (turns) => {
        const schedule = new ProbeSchedule(3, 1);
        const targets = targetsOf(0);
        const announced = new Map<object, number>();
        for (const [turn, paces] of turns.entries()) {
          targets.push(...targetsOf(paces.length).slice(targets.length));
          for (const target of schedule.advance(targets, ({ id }) => paces[id] ?? 1)) {
            expect(schedule.turnsUntil(target.booking)).toBeLessThanOrEqual(Math.max(5, targets.length));
            announced.set(target, turn + schedule.turnsUntil(target.booking));
          }
          expect(Math.min(...announced.values())).toBeGreaterThan(turn);
        }
      },
    ),
  );
});

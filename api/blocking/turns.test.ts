import { setImmediate } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { fanoutLimits } from "./limits.ts";
import { maySkipQueue, turn } from "./turns.ts";

describe("turn()", () => {
  test("keeps the order within a group, and alternates between groups", async () => {
    const order: string[] = [];
    await Promise.all(
      ["a1", "a2", "a3", "b1", "b2"].map((step) => turn(step[0]).then(() => order.push(step))),
    );
    expect(order).toEqual(["a1", "b1", "a2", "b2", "a3"]);
  });

  test("can be skipped by a limited number of steps per turn", async () => {
    const allowed = Array.from({ length: fanoutLimits.turnStepsMax + 1 }, maySkipQueue);
    expect(allowed.at(-1)).toBe(false);
    await expect.poll(maySkipQueue).toBe(true);
  });

  test("yields to the event loop after a step that used up the turn", async () => {
    let done = 0;
    const steps = [1, 2].map(async () => {
      await turn("slow");
      for (const endMs = performance.now() + fanoutLimits.turnMs; performance.now() <= endMs;)
        await Promise.resolve();
      done++;
    });
    while (done === 0) await setImmediate();
    expect(done).toBe(1);
    await Promise.all(steps);
  });
});

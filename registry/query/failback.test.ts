import { describe, expect, test, vi } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { Failback, failbackLimits } from "./failback.ts";

const { failbackMs, failbackCheckMs, failedOverMax } = failbackLimits;

function open() {
  const clock = new ManualClock();
  const onDue = vi.fn();
  const failback = new Failback(clock, onDue);
  /** Returns the position of the chosen target. */
  const choose = (states: string, name = "web") => {
    const candidates = states.split(" ").map((state, at) => ({
      at,
      id: `${at}`,
      instances: state === "down" ? [] : [state],
      staleSinceMs: state === "stale" ? 1 : undefined,
    }));
    return failback.choose(name, candidates)?.at;
  };
  return { clock, onDue, failback, choose };
}

describe("Failback", () => {
  test("leaves a failed target at once and returns after the delay", async () => {
    const { clock, choose, failback } = open();
    expect([choose("up up"), choose("down up")]).toEqual([0, 1]);
    await clock.advance(failbackMs - 1);
    expect(choose("up up")).toBe(1);
    await clock.advance(1);
    expect([choose("up up"), failback.isFailedOver("web")]).toEqual([0, false]);
  });

  test("stays away from a flapping target", async () => {
    const { clock, choose } = open();
    for (let turn = 0; turn < 20; turn++) {
      expect(choose(turn % 2 === 0 ? "down up" : "up up")).toBe(1);
      await clock.advance(failbackMs / 2);
    }
  });

  test.each(["up down", "up stale"])("returns at once when no other target works: %s", (states) => {
    const { choose } = open();
    expect([choose("down up"), choose(states)]).toEqual([1, 0]);
  });

  test("uses a broken link only as the last resort", () => {
    const { choose } = open();
    expect(["down stale up", "down stale down", "down down down"].map((each) => choose(each))).toEqual([
      2,
      1,
      undefined,
    ]);
  });

  test("asks once for a new choice, and limits the number of names", async () => {
    const { clock, choose, failback, onDue } = open();
    for (let count = 0; count <= failedOverMax; count++) choose("down up", `s${count}`);
    expect([failback.isFailedOver("s0"), failback.isFailedOver("s1")]).toEqual([false, true]);
    await clock.advance(3 * failbackCheckMs);
    expect(onDue).toHaveBeenCalledOnce();
  });
});

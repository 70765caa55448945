import { expect, test } from "vitest";
import { collectDefects } from "../../test/fakes/defects.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { every } from "./index.ts";

const ofNode = Object.assign(new Error("too many open files"), { code: "EMFILE" });

test.each([ofNode, new Error("read a file", { cause: ofNode })])(
  "the next run follows one that lacked file descriptors: $message",
  async (error) => {
    const clock = new ManualClock();
    let runs = 0;
    const timer = every(1000, clock, () => {
      if (++runs === 1) throw error;
    });
    await clock.advance(1000);
    expect(runs).toBe(1);
    await clock.advance(5000);
    expect(runs).toBeGreaterThan(1);
    timer.cancel();
  },
);

test("the next run follows a defect, which is reported", async () => {
  const defects = collectDefects();
  const clock = new ManualClock();
  const timer = every(1000, clock, () => Promise.reject(new Error("broken")));
  await clock.advance(5000);
  expect(defects.length).toBeGreaterThan(1);
  timer.cancel();
});

import { expect, test } from "vitest";
import { pauselessClock } from "./pauseless-clock.ts";

test("pauselessClock leaves turns of the event loop before a timeout, although the process pauses", async () => {
  let turns = 0;
  const counting = setInterval(() => turns++, 1);
  const timeout = pauselessClock.sleep(60);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  await timeout;
  clearInterval(counting);
  expect(turns).toBeGreaterThan(5);
});

import { expect, test } from "vitest";
import { SilenceTimeout } from "./silence-timeout.ts";

const limits = { silenceMinMs: 750, calmAfterMs: 60_000 };

test("waits for the full deadAfterMs when there is no other server", () => {
  expect(new SilenceTimeout(limits, () => false).ms(250, 6000)).toBe(6000);
});

test("switches servers after the minimum silence or one and a half heartbeats", () => {
  const silenceTimeout = new SilenceTimeout(limits, () => true);
  expect([silenceTimeout.ms(250, 6000), silenceTimeout.ms(2000, 6000)]).toEqual([750, 3000]);
});

test("doubles the wait after each loss by silence, up to half of deadAfterMs, until a connection is stable", () => {
  const silenceTimeout = new SilenceTimeout(limits, () => true);
  const seen = [1, 2, 3, 4].map(() => {
    silenceTimeout.ended(1000, true);
    return silenceTimeout.ms(250, 6000);
  });
  expect(seen).toEqual([1500, 3000, 3000, 3000]);
  silenceTimeout.ended(1000, false);
  expect(silenceTimeout.ms(250, 6000)).toBe(3000);
  silenceTimeout.ended(60_000, true);
  expect(silenceTimeout.ms(250, 6000)).toBe(1500);
});

test("an agent waits for the whole time while its server has lost the store", () => {
  const timeout = new SilenceTimeout({ silenceMinMs: 750, calmAfterMs: 60_000 }, () => true);
  expect(timeout.ms(250, 6000, { silentMs: undefined })).toBe(750);
  expect(timeout.ms(250, 6000, { silentMs: 5000 })).toBe(6000);
});

import { expect, test } from "vitest";
import { allowanceMs, lengthened, RoundTrip } from "./round-trip.ts";

function after(...samplesMs: readonly number[]): number {
  const roundTrip = new RoundTrip();
  for (const sampleMs of samplesMs) roundTrip.note(sampleMs);
  return roundTrip.ms;
}

test("the round trip is the shortest of the last five samples", () => {
  expect(after(260, 250, 900, 270, 1700)).toBe(250);
  expect(after(1, 260, 250, 900, 270, 1700)).toBe(250);
  expect(after(250, 250, 250, 250, 1)).toBe(0);
});

test("a LAN lengthens no timeout, not even after a stall", () => {
  expect([after(), after(19), after(2, 4000, 3000, 2000, 1000)]).toEqual([0, 0, 0]);
  expect([allowanceMs(0), allowanceMs(undefined)]).toEqual([0, 0]);
});

test("the allowance has a maximum, whatever another machine reports", () => {
  expect([allowanceMs(250), allowanceMs(after(60_000)), allowanceMs(2 ** 32)]).toEqual([
    4000, 16_000, 16_000,
  ]);
});

test("lengthened() follows the round trip with the named limits only", () => {
  let roundTripMs = 0;
  const limits = lengthened({ timeoutMs: 1000, itemsMax: 5 }, { timeoutMs: 4 }, () => roundTripMs);
  expect(limits).toEqual({ timeoutMs: 1000, itemsMax: 5 });
  roundTripMs = 100;
  expect(limits).toEqual({ timeoutMs: 1400, itemsMax: 5 });
});

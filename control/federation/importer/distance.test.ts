import { expect, test } from "vitest";
import { byDistance, RoundTrips } from "./distance.ts";

test.each([
  ["sorts by round trip", [80, 5, 30], [5, 30, 80]],
  ["keeps the order within 20 %", [100, 85], [100, 85]],
  ["keeps the order within 2 ms", [2, 0.5], [2, 0.5]],
  ["puts links without a measurement last", [undefined, 300], [300, undefined]],
])("byDistance() %s", (_, previous, next) => {
  const order = byDistance(previous.map((roundTripMs) => ({ roundTripMs })));
  expect(order.map(({ roundTripMs }) => roundTripMs)).toEqual(next);
});

test("RoundTrips ignores outliers and follows a lasting change", () => {
  const trips = new RoundTrips();
  for (const ms of [10, 10, 900, 10, 10]) trips.add(ms);
  expect(trips.medianMs).toBe(10);
  for (const ms of [50, 50, 50, 50]) trips.add(ms);
  expect(trips.medianMs).toBe(50);
});

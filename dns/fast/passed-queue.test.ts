import { expect, test, vi } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { PassedQueue } from "./passed-queue.ts";

/** Queries with the sockaddr_in of 10.0.0.HOST. */
const from = (host: number, length: number) =>
  Array.from({ length }, () => [new Uint8Array(), Uint8Array.of(2, 0, 0, 53, 10, 0, 0, host)] as const);

test("a client that fills the queue leaves room for another, and gets more when the main thread has received some", () => {
  const report = vi.fn();
  const queue = new PassedQueue(8, new ManualClock(), report);
  expect(queue.admit(from(1, 20), 0)).toHaveLength(8);
  expect(queue.admit([...from(1, 5), ...from(2, 1)], 8)).toEqual(from(2, 1));
  expect(report.mock.calls).toEqual([["10.0.0.1"]]);
  expect(queue.admit(from(1, 20), 5)).toHaveLength(3);
});

import { expect, test, vi } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { JoinRetry } from "./join-retry.ts";

const unreachable = new FabricError("CONTROL_UNAVAILABLE", "reach server: no answer", {
  fix: "open the port",
});

test("JoinRetry repeats a step until it succeeds, and names each cause once", async () => {
  const clock = new ManualClock();
  const lines: string[] = [];
  const step = vi
    .fn()
    .mockRejectedValueOnce(unreachable)
    .mockRejectedValueOnce(unreachable)
    .mockResolvedValue(1);
  const result = new JoinRetry(300_000, clock, (line) => lines.push(line)).run(step);
  await clock.advance(2000);
  expect([await result, lines]).toEqual([1, ["reach server: no answer; retrying for 5 min"]]);
});

test("JoinRetry makes its last attempt when the time is over, and keeps the fix", async () => {
  const clock = new ManualClock();
  let lastMs = 0;
  const step = () => {
    lastMs = clock.monotonicMs();
    return Promise.reject(unreachable);
  };
  const result = new JoinRetry(60_000, clock, () => undefined)
    .run(step)
    .catch((error: Error) => error.message);
  await clock.advance(120_000);
  expect(await result).toBe("reach server: no answer, also after 1 min; open the port");
  expect(lastMs).toBeCloseTo(60_000);
});

test.each([
  [300_000, new FabricError("CONTROL_TOKEN_REFUSED", "admit node: the token is unknown")],
  [0, unreachable],
])("JoinRetry for %d ms does not repeat after %s", async (forMs, error) => {
  const retry = new JoinRetry(forMs, new ManualClock(), () => undefined);
  await expect(retry.run(() => Promise.reject(error))).rejects.toBe(error);
});

import { expect, test } from "vitest";
import { elapsedSince, systemBootClock } from "./boot-clock.ts";
import { fenceStatus, lengthOf, marginOf, reclaimAfterOf } from "./fence.ts";

const nodeLease = { epoch: 7, reclaimAfterMs: 1000, renewedAtMs: 100 };

test("a node may allocate until `margin` before its blocks can be freed, exclusive", () => {
  expect(fenceStatus(nodeLease, 999, 100)).toEqual({ kind: "open", epoch: 7, untilMs: 1000 });
  expect(fenceStatus(nodeLease, 1000, 100)).toEqual({ kind: "fenced", why: "expired" });
});

test("a node that never joined, or does not know its last renewal, may not allocate", () => {
  expect(fenceStatus(undefined, 0, 100)).toEqual({ kind: "fenced", why: "not joined" });
  expect(fenceStatus({ epoch: 7, reclaimAfterMs: 1000 }, 0, 100)).toEqual({
    kind: "fenced",
    why: "not renewed",
  });
});

const then = { bootId: "a", steadyMs: 1000, uptimeMs: 2000 };
test.each([
  ["the span, when both clocks agree", { bootId: "a", steadyMs: 1500, uptimeMs: 2500 }, 500],
  ["the longer span, after a suspend", { bootId: "a", steadyMs: 1500, uptimeMs: 9000 }, 7000],
  ["the longer span, when uptime is virtual", { bootId: "a", steadyMs: 9000, uptimeMs: 2100 }, 8000],
  ["nothing, when uptime began anew", { bootId: "a", steadyMs: 9000, uptimeMs: 10 }, undefined],
  ["nothing, in another boot", { bootId: "b", steadyMs: 1500, uptimeMs: 2500 }, undefined],
])("elapsedSince() returns %s", (_name, now, span) => {
  expect(elapsedSince(then, now)).toBe(span);
});

const hourMs = 3600 * 1000;

test.each([15_000, 20_000, 180_000, 600_000, hourMs, 23 * hourMs, 14 * 24 * hourMs, 28 * 24 * hourMs])(
  "a node works for the whole length of %i ms, and then has a margin of at least 4 %% and 5 s",
  (lengthMs) => {
    const reclaimAfterMs = reclaimAfterOf(lengthMs);
    const status = fenceStatus({ epoch: 7, reclaimAfterMs, renewedAtMs: 0 }, 0);
    expect(status).toMatchObject({ kind: "open", untilMs: lengthMs });
    expect(marginOf(reclaimAfterMs)).toBeGreaterThanOrEqual(Math.max(5000, 0.04 * reclaimAfterMs));
  },
);

test("the lease of an earlier release keeps its margin of an hour", () => {
  expect(lengthOf(24 * hourMs)).toBe(23 * hourMs);
});

test("the boot clock has the id that Linux has chosen for this boot", () => {
  expect(systemBootClock().now().bootId).toMatch(/^[\da-f-]{36}$/);
});

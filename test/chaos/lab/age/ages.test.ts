import { expect, test } from "vitest";
import { type Claim, falseClaims, History, isFresh, type Observation } from "./ages.ts";
import type { Writing } from "./beacon.ts";

const writings: readonly Writing[] = [
  { value: 1, ackedMs: 1000 },
  { value: 2, ackedMs: 2000 },
  { value: 3, ackedMs: undefined },
  { value: 5, ackedMs: 5000 },
];
const bounds = { currentMaxMs: 3000, sinceSlackMs: 500 };
const observed = (value: number, askedMs: number, claim: Claim): Observation => ({
  host: "h1",
  by: "DNS",
  askedMs,
  value,
  claim,
});
const current = (lastContactMs = 0): Claim => ({ kind: "current", lastContactMs, isLeaderKnown: true });
const stale = (sinceMs: number): Claim => ({ kind: "stale", sinceMs });

test.each<readonly [what: string, observed: Observation, violations: number]>([
  ["the newest, however late", observed(5, 99_000, current()), 0],
  ["an old one as current, within the bound", observed(1, 5000, current()), 0],
  ["an old one as current, beyond it", observed(1, 5001, current()), 1],
  ["one without the service, beyond it", observed(0, 4001, current()), 1],
  ["an old one with an old enough last contact", observed(1, 9000, current(4000)), 0],
  ["an old one with too recent a last contact", observed(1, 9001, current(4000)), 1],
  ["one of a write that may have come late", observed(3, 99_000, current()), 0],
  ["an old one that says since when", observed(2, 99_000, stale(5000)), 0],
  ["an old one that names too late a time", observed(2, 99_000, stale(5501)), 1],
  ["one that claims nothing", observed(1, 99_000, { kind: "unknown" }), 0],
])("falseClaims() judges %s", (_, answer, violations) => {
  expect(falseClaims([answer], writings, () => ({ DNS: bounds, HTTP: bounds }))).toHaveLength(violations);
});

test("isFresh() requires a current answer within the maximum age", () => {
  const history = new History(writings);
  expect(isFresh(observed(2, 6000, current()), history, 1000)).toBe(true);
  expect(isFresh(observed(2, 6001, current()), history, 1000)).toBe(false);
  expect(isFresh(observed(5, 6001, stale(1)), history, 1000)).toBe(false);
  const leaderless: Claim = { kind: "current", lastContactMs: 10, isLeaderKnown: false };
  expect(isFresh(observed(5, 6001, leaderless), history, 1000)).toBe(false);
});

import { expect, test } from "vitest";
import type { InjectedFault } from "../faults/inflict.ts";
import type { FaultKind } from "../faults/plan.ts";
import { isNameReserved } from "./age-verdicts.ts";

function fault(kind: FaultKind, target: string, fromSeconds: number, untilSeconds: number): InjectedFault {
  const beginMs = fromSeconds * 1000;
  const overMs = untilSeconds * 1000;
  const planned = { kind, target, atMs: beginMs, lastsMs: overMs - beginMs, draw: 0 };
  return { fault: planned, beginMs, begunMs: beginMs, endMs: overMs, overMs };
}

const wipe = fault("wipe", "h2", 7, 8);

test.each([
  ["for one lease", [wipe], 18],
  ["for one lease after the quorum returns", [fault("quorum", "etcd", 6, 12), wipe], 22],
  [
    "through a series of elections",
    [wipe, fault("kill", "etcd1", 15, 16), fault("cut", "etcd2", 24, 25)],
    35,
  ],
  ["for a longer lease after a degraded link", [fault("weather", "h4", 1, 5), wipe], 34],
  ["no longer for a link that is degraded after the lease", [wipe, fault("weather", "h4", 19, 25)], 18],
  ["no longer for an earlier election", [fault("kill", "etcd1", 1, 2), wipe], 18],
  ["no longer for an election after the lease", [wipe, fault("kill", "etcd1", 19, 20)], 18],
  ["no longer for faults of others", [wipe, fault("kill", "s1", 9, 15), fault("wipe", "h1", 12, 13)], 18],
])("the name of a host that lost its disk is reserved %s", (_, injected, untilSeconds) => {
  const reserved = [...new Array(60).keys()].filter((second) =>
    isNameReserved("h2", injected, second * 1000),
  );
  expect([reserved[0], reserved.at(-1)]).toEqual([7, untilSeconds - 1]);
});

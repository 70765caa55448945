import { expect, test } from "vitest";
import { FabricError } from "../base/errors/index.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { FailureLog } from "./failure-log.ts";

test("an unreachable upstream causes one line per 10 s, with the number of names that failed", async () => {
  const clock = new ManualClock();
  const lines: unknown[] = [];
  const log = new FailureLog((_level, _message, details) => lines.push(details), clock);
  const away = new FabricError("DNS_QUERY_FAILED", "forward: none answered");
  for (const name of ["a", "b", "c"]) log.note({ name, type: 1, class: 1 }, away);
  log.note({ name: "d", type: 1, class: 1 }, new Error("a defect"));
  await clock.advance(10_000);
  log.note({ name: "e", type: 28, class: 1 }, away);
  expect(lines).toMatchObject([
    { name: "a", type: "A" },
    { name: "d", type: "A" },
    { name: "e", type: "AAAA", failedSinceLast: 2 },
  ]);
});

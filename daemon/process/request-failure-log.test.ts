import { expect, test } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { collectDefects } from "../../test/fakes/defects.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { openLog } from "./log.ts";
import { requestFailureLog } from "./request-failure-log.ts";

test("an outage causes one line per 10 s with a count, and hides neither another code nor a defect", async () => {
  const defects = collectDefects();
  const clock = new ManualClock();
  const lines: unknown[] = [];
  const log = requestFailureLog(
    openLog("info", "agent", { write: (line) => lines.push(JSON.parse(line)) }),
    clock,
  );
  const fail = (target: string, error: Error) => log(error, { method: "GET", target });
  const outage = new FabricError("CONTROL_UNAVAILABLE", "no server");
  for (const target of ["/a", "/b", "/c"]) fail(target, outage);
  fail("/d", new FabricError("STORE_UNAVAILABLE", "no store"));
  for (const target of ["/e", "/f"]) fail(target, new TypeError("a defect"));
  await clock.advance(10_000);
  fail("/g", outage);
  expect(lines).toMatchObject([
    { target: "/a", msg: "request failed" },
    { target: "/d" },
    { target: "/e" },
    { target: "/f" },
    { target: "/g", failedSinceLast: 2 },
  ]);
  expect(defects).toHaveLength(2);
});

import { expect, test } from "vitest";
import { planCheck } from "../../registry/catalog/plan-registration.ts";
import { type CheckRecord, type CheckStatus, defaultAgentLimits } from "../../registry/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { CheckLog, checkLogLimits } from "./check-log.ts";
import { openLog } from "./log.ts";

function start(id = "db") {
  const clock = new ManualClock();
  const lines: Record<string, unknown>[] = [];
  const log = new CheckLog(
    openLog("info", "up", { write: (line) => void lines.push(JSON.parse(line)) }),
    clock,
  );
  let check: CheckRecord = planCheck(
    "h1",
    { id, probe: { kind: "none" } },
    undefined,
    defaultAgentLimits,
  ).record;
  log.note(undefined, check);
  const set = (status: CheckStatus, output = "") => {
    const before = check;
    check = { ...check, status, output };
    log.note(before, check);
  };
  return { clock, lines, set, remove: () => log.note(check, undefined) };
}

test("a change of status gets one line, and a new output none", () => {
  const { lines, set, remove } = start();
  set("passing", "200 OK");
  set("passing", "200 OK again");
  set("critical", "404 Not Found\n");
  set("critical", "500");
  remove();
  expect(lines).toMatchObject([
    { level: 30, msg: "check is passing", check: "db", node: "h1", was: "critical", output: "200 OK" },
    { level: 40, msg: "check is critical", was: "passing", output: "404 Not Found" },
  ]);
});

test("a check that never passes gets a line for its first result, with a bounded output", () => {
  const { lines, set } = start();
  set("critical", "x".repeat(4000));
  set("critical", "y");
  expect(lines).toMatchObject([{ level: 40, output: `${"x".repeat(checkLogLimits.outputCharsMax)}…` }]);
});

test("maintenance gets a line at its beginning and its end", () => {
  const { lines, remove } = start("_node_maintenance");
  remove();
  expect(lines.map(({ msg }) => msg)).toEqual(["maintenance began", "maintenance ended"]);
});

test("a flapping check gets one line per interval, and all lines again when it is stable", async () => {
  const { clock, lines, set } = start();
  const { linesMax, intervalMs } = checkLogLimits;
  for (let interval = 0; interval < 3; interval++) {
    for (let i = 0; i < 100; i++) set(i % 2 === 0 ? "passing" : "critical");
    await clock.advance(intervalMs);
  }
  expect(lines.slice(linesMax)).toMatchObject(
    [100 - linesMax, 100, 100].map((changesSinceLast) => ({
      msg: "check is critical after flapping",
      changesSinceLast,
    })),
  );
  await clock.advance(intervalMs);
  set("passing");
  expect(lines.slice(linesMax + 3)).toMatchObject([{ msg: "check is passing" }]);
});

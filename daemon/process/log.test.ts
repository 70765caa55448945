import { stripVTControlCharacters } from "node:util";
import { expect, test } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { loggedFields, openLog, readableLine } from "./log.ts";

const time = new Date(2026, 0, 2, 3, 4, 5).getTime();

function line(fields: object, msg = "disconnected"): string {
  return stripVTControlCharacters(readableLine({ level: 40, time, role: "up", ...fields, msg }));
}

test("a terminal gets one readable line for each entry", () => {
  const error = new FabricError("API_CLOSING", "the process is stopping");
  expect(line({ address: "192.0.2.1:8502", error: error.toJSON(), tries: 3 })).toBe(
    '03:04:05 warn  disconnected  address=192.0.2.1:8502  error="the process is stopping [API_CLOSING]"  tries=3\n',
  );
});

test("control characters in received text are escaped", () => {
  expect(line({ key: "a\u001b[2J\nb" }, "x\n\u009by")).toBe(
    '03:04:05 warn  x\\n\\x9by  key="a\\u001b[2J\\nb"\n',
  );
});

test("JSON lines escape what a terminal would execute", () => {
  const lines: string[] = [];
  openLog("info", "up", { write: (each) => void lines.push(each) }).info({ tag: "a\u009b2J\u202e" }, "seen");
  expect(lines).toEqual([expect.stringMatching(/"tag":"a\\u009b2J\\u202e".*\n$/)]);
});

test("an error keeps its message and its causes in any field", () => {
  const cause = new AggregateError([new RangeError("too deep")]);
  const error = new FabricError("API_CLOSING", "stop", { cause });
  expect(
    JSON.parse(JSON.stringify(loggedFields({ error, steps: [{ failure: new Error("full") }] }))),
  ).toMatchObject({
    error: { code: "API_CLOSING", cause: { errors: [{ message: "too deep" }] } },
    steps: [{ failure: { message: "full" } }],
  });
});

test("an error that is its own cause can be logged", () => {
  const error = new Error("loop");
  error.cause = error;
  expect(JSON.stringify(loggedFields({ error }))).toContain('"cause":"loop"');
});

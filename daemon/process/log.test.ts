import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { stripVTControlCharacters } from "node:util";
import { expect, test } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { loggedFields, openLog, withoutWaiting } from "./log.ts";
import { textLine } from "./log-text.ts";

const time = new Date(2026, 0, 2, 3, 4, 5).getTime();

function line(fields: object, msg = "disconnected"): string {
  return stripVTControlCharacters(textLine({ level: 40, time, role: "up", ...fields, msg }, "terminal"));
}

test("a terminal gets one readable line for each entry", () => {
  const error = new FabricError("API_CLOSING", "the process is stopping");
  expect(line({ address: "192.0.2.1:8502", error: error.toJSON(), tries: 3 })).toBe(
    '03:04:05 warn  disconnected  address=192.0.2.1:8502  error="the process is stopping [API_CLOSING]"  tries=3\n',
  );
});

test.each([
  [20, "journal", "<7>debug stop\n"],
  [30, "journal", "<6>info  stop\n"],
  [40, "journal", "<4>warn  stop\n"],
  [50, "file", "<3>1970-01-01T00:00:00.000Z error stop\n"],
] as const)("level %i has its priority in a %s", (level, reader, text) => {
  expect(textLine({ level, time: 0, role: "up", msg: "stop" }, reader)).toBe(text);
});

test("text has no stack trace; only an error without a code names its place", () => {
  const refused = Object.assign(new AggregateError([new Error("connect ::1")], ""), { code: "ECONNREFUSED" });
  expect(line(loggedFields({ steps: [{ error: refused }] }))).toContain(
    'steps=[{"error":"connect ::1 [ECONNREFUSED]"}]',
  );
  expect(line(loggedFields({ error: new TypeError("no x") }))).toMatch(
    /error="no x \(at \S*log\.test\.ts(?:\?vitest=\d+)?[:\d]+\)"\n$/,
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

test("withoutWaiting() drops the lines for which a stalled reader has no room, and counts them", async () => {
  const pipe = new PassThrough();
  const output = withoutWaiting(pipe, (line) => line);
  for (let n = 0; n < 100; n++) output.write(`${"x".repeat(2 ** 17)}\n`);
  expect(pipe.writableLength).toBeLessThan(5 * 2 ** 20);
  const lines = (await text(pipe.once("drain", () => pipe.end()))).trimEnd().split("\n");
  expect(JSON.parse(lines.at(-1) ?? "").dropped).toBe(100 - (lines.length - 1));
});

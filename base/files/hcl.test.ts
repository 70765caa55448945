import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { FabricError } from "../errors/index.ts";
import { type HclValue, isHclBody, parseHcl } from "./hcl.ts";

const options = {
  depthMax: 8,
  fail: (line: number, why: string) => new FabricError("FILES_READ_FAILED", `line ${line}: ${why}`),
};

/** The value without lines; a name that occurs again replaces the one before. */
function plain(value: HclValue): unknown {
  if (Array.isArray(value)) return (value as readonly HclValue[]).map(plain);
  if (!isHclBody(value)) return value;
  return Object.fromEntries(value.entries.map((entry) => [entry.name, plain(entry.value)]));
}

const parsed = (text: string) => plain(parseHcl(text, options));

test("a service definition in HCL", () => {
  const text = `service {
  name = "web" # the shop
  port = 8080
  tags = ["a", "b",]
  check { args = ["/bin/check"], interval = "10s" }
  meta = { "version" = "2" }
}`;
  const check = { args: ["/bin/check"], interval: "10s" };
  expect(parsed(text)).toEqual({
    service: { name: "web", port: 8080, tags: ["a", "b"], check, meta: { version: "2" } },
  });
});

test("names keep their lines, order and repetitions", () => {
  const { entries } = parseHcl("/* 1\n2 */\r\nb = <<END\r\none\r\nEND\r\na { }\na { }", options);
  expect(entries.map(({ name, line }) => [name, line])).toEqual([
    ["b", 3],
    ["a", 6],
    ["a", 7],
  ]);
});

test.each([
  ["a label", 'a "b" "c" { d = 1 }', { a: { b: { c: { d: 1 } } } }],
  ["numbers and words", "a = [0, -1.5, 2e3, true, false, null]", { a: [0, -1.5, 2000, true, false, null] }],
  ["escapes", String.raw`a = "x\ty\u00e9\\"`, { a: "x\tyé\\" }],
  ["a text over several lines", "a = <<EOF\n  x\n\n  y\nEOF", { a: "  x\n\n  y\n" }],
  ["an indented text", "a = <<-EOF\n    x\n      y\n  EOF\nb = 1", { a: "  x\n    y\n", b: 1 }],
  ["a text with a line left of its end", "a = <<-EOF\n    x\n y\n  EOF", { a: "    x\n y\n" }],
  ["blanks of a web page", "a\u00a0=\u00a01", { a: 1 }],
  ["JSON with a comment and a trailing comma", '{"a": [1,], // one\n}', { a: [1] }],
  ["nothing", "\n# nothing\n", {}],
])("%s", (_, text, expected) => {
  expect(parsed(text)).toEqual(expected);
});

test("texts may fill the largest file", () => {
  const lines = "x\n".repeat(1_000_000);
  expect(parsed(`a = <<-EOF\n${lines}EOF`)).toEqual({ a: lines });
  expect(parsed(`a = "${"xy\\n".repeat(1_000_000)}"`)).toEqual({ a: "xy\n".repeat(1_000_000) });
});

describe("a mistake is reported with its line and cause", () => {
  test.each([
    ["a {\n b = 1", 1, "the { of this line has no }"],
    ["a = [\n1", 1, "has no ]"],
    ["\na = [1 2]", 2, "expected a comma"],
    ['a = "b\n', 1, 'no closing "'],
    ["a = “b”", 1, 'write "'],
    ["a = 'b'", 1, "double quotes"],
    ["a = 10s", 1, "double quotes"],
    ["a = 010", 1, "double quotes"],
    [String.raw`a = "\d"`, 1, "unknown escape"],
    ["a = <<EOF\nx", 1, "has no end"],
    ["a = 1\n}", 2, 'unexpected "}"'],
    ['{"a": 1}\n{', 2, 'unexpected "{"'],
    ["a = ", 1, "unexpected end"],
    ["a = $" + "{b}", 1, 'unexpected "$"'],
    ["a = [[[[[[[[[1]]]]]]]]]", 1, "nested deeper than 8"],
  ])("%j", (text, line, why) => {
    expect(() => parsed(text)).toThrow(`line ${line}: `);
    expect(() => parsed(text)).toThrow(why);
  });
});

test("every JSON object has the value that JSON.parse returns", async () => {
  const deep = { ...options, depthMax: 100 };
  await fc.assert(
    fc.property(fc.dictionary(fc.string({ unit: "binary" }), fc.jsonValue({ maxDepth: 3 })), (value) => {
      const text = JSON.stringify(value, null, 2);
      expect(plain(parseHcl(text, deep))).toEqual(JSON.parse(text));
    }),
  );
});

test("any text is parsed or refused with a line", async () => {
  const piece = fc.constantFrom(
    ...'{}[]=:,"\\#\n ',
    "//",
    "/*",
    "*/",
    "<<A\n",
    "<<-A\n",
    "A\n",
    "a",
    "1",
    "-",
    "é",
  );
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 40 }), (pieces) => {
      try {
        parsed(pieces.join(""));
      } catch (error) {
        expect(error).toMatchObject({ message: expect.stringMatching(/^line \d+: ./) });
      }
    }),
    { numRuns: 3000 },
  );
});

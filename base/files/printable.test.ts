import { expect, test } from "vitest";
import { printable, printableJson, printableLines } from "./printable.ts";

test("printable() escapes control characters that a terminal would execute", () => {
  expect(printable("web\u001b[2J\r\n\tone\u009b\u007f")).toBe("web\\x1b[2J\\r\\n\\tone\\x9b\\x7f");
  expect(printable("a\u202Eb\u2028")).toBe("a\\u202eb\\u2028");
  expect(printable("grün 日本 C:\\x ✓")).toBe("grün 日本 C:\\x ✓");
});

test("printableLines() keeps line breaks and tabs", () => {
  expect(printableLines("a\n\tb\u0007\r\n")).toBe("a\n\tb\\x07\\r\n");
});

test("printableJson() keeps the value and escapes control characters that a terminal would execute", () => {
  const value = { key: "a\u009b2J\u007f\u202e\n", of: ["grün"] };
  expect(printableJson(value)).toBe('{"key":"a\\u009b2J\\u007f\\u202e\\n","of":["grün"]}');
  expect(JSON.parse(printableJson(value))).toEqual(value);
});

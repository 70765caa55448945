/** Texts that the page reads: values of keys, its own address, and addresses in the search box. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { href, parseRoute } from "../frame/route.ts";
import { bytesOf, textOf } from "./keys/value-text.ts";
import { readAddress } from "./search/read-address.ts";

test.each([
  ["a\tü\n", "text"],
  ["\ufeffa", "text"],
  ["a\r\nb\r\n", "crlf"],
  ["a\r\nb\n", "mixed"],
  ["␍\r\n\n", "base64"],
  ["a\0", "base64"],
])("the value %j is edited as %s", (text, encoding) => {
  expect(textOf(Buffer.from(text)).encoding).toBe(encoding);
});

test.each(["backend web", "backend", "AP8N!", "AP9="])("%j is no Base64", (text) => {
  expect(bytesOf({ encoding: "base64", text })).toBeUndefined();
});

test("a value survives a text area, which changes its line endings", async () => {
  const texts = fc
    .array(fc.constantFrom("a", "\r", "\n", "\r\n", "\ufeff", "é", "␍"))
    .map((parts) => Buffer.from(parts.join("")));
  await fc.assert(
    fc.property(fc.oneof(fc.uint8Array(), texts), (bytes) => {
      const { encoding, text } = textOf(bytes);
      expect(bytesOf({ encoding, text: text.replace(/\r\n?/g, "\n") })).toEqual(Uint8Array.from(bytes));
    }),
  );
});

test("a link leads to its subject and filter, whatever their characters", async () => {
  const text = fc.oneof(
    fc.string({ minLength: 1 }),
    fc.string({ unit: fc.constantFrom("/", "?", "%", "#", " ", "é", "😀"), minLength: 1 }),
  );
  await fc.assert(
    fc.property(text, text, (subject, filter) => {
      const { hash } = new URL(href("keys", subject, { filter }), "http://localhost/ui/");
      expect(parseRoute(hash)).toEqual({ view: "keys", subject, query: { filter } });
    }),
  );
});

test.each([
  ["10.90.0.7:8080", "10.90.0.7"],
  ["[FD90:0::7]:80", "fd90::7"],
  ["fd90::7", "fd90::7"],
  ["10.90.0.256", undefined],
  ["cafe", undefined],
  ["web.service.consul", undefined],
])("the search text %j is the address %j", (text, address) => {
  expect(readAddress(text)).toBe(address);
});

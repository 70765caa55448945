import * as fc from "fast-check";
import { expect, test } from "vitest";
import { LongestPrefix } from "./longest-prefix.ts";
import { Rights } from "./rights.ts";

test("LongestPrefix finds the longest prefix of a name", () => {
  const prefixes = new LongestPrefix(["a", "app/", "app/db/", "b"]);
  expect(["app/web", "app/db/x", "ab", "b", "c", ""].map((name) => prefixes.of(name))).toEqual([
    "app/",
    "app/db/",
    "a",
    "b",
    undefined,
    undefined,
  ]);
});

test("LongestPrefix agrees with a search through all prefixes", async () => {
  const text = fc.string({ unit: fc.constantFrom("a", "b", "/", "\u{1f600}"), maxLength: 5 });
  await fc.assert(
    fc.property(fc.uniqueArray(text, { maxLength: 30, size: "max" }), text, (prefixes, name) => {
      const longest = prefixes
        .filter((each) => name.startsWith(each))
        .toSorted((a, b) => b.length - a.length);
      expect(new LongestPrefix(prefixes).of(name)).toBe(longest[0]);
    }),
    { numRuns: 1000 },
  );
});

test("a question about a key or a folder does not grow with the number of rules", () => {
  const rules = Array.from(
    { length: 1000 },
    (_, at) => ({ resource: "key", match: "prefix", name: `${"x".repeat(at)}y`, access: "deny" }) as const,
  );
  const rights = new Rights({ accessor: "a", defaultAccess: "write", rules });
  expect(rights.allowsReadingUnder("x")).toBe(false);
  const { slice, startsWith } = String.prototype;
  let calls = 0;
  const counted = <Method extends (...input: never[]) => unknown>(method: Method) =>
    function (this: string, ...input: never[]) {
      calls++;
      return method.apply(this, input);
    };
  Object.assign(String.prototype, { slice: counted(slice), startsWith: counted(startsWith) });
  let answers: boolean[];
  try {
    answers = [rights.allows("key", "x".repeat(2000), "read"), rights.allowsReadingUnder("z")];
  } finally {
    Object.assign(String.prototype, { slice, startsWith });
  }
  expect(answers).toEqual([true, true]);
  expect(calls).toBeLessThan(10);
});

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { splitHeadline } from "./headline.ts";

const within = (max: number) => (text: string) => text.length <= max;

test.each([
  ["h2 is down", { headline: "h2 is down" }],
  ["h2 is down: no answer; 2 of 3 left", { headline: "h2 is down: no answer", details: "2 of 3 left" }],
  ["h2 is down, so DNS leaves it out", { headline: "h2 is down", details: "so DNS leaves it out" }],
  ["down; run `a; b` or (c; d) at once", { headline: "down", details: "run `a; b` or (c; d) at once" }],
  ["packets between these two are lost", { headline: "packets between these …", details: "two are lost" }],
  ["x".repeat(30), { headline: "x".repeat(30) }],
])("splitHeadline(%j)", (summary, expected) => {
  expect(splitHeadline(summary, within(24))).toEqual(expected);
});

test("a headline fits, and no word is lost", async () => {
  const words = fc.array(fc.constantFrom("a", "node;", "h2:", "(x;", "y)", "`", "down,", "so"), {
    size: "+1",
  });
  const lettersOf = (text: string) => text.replace(/\W/g, "");
  await fc.assert(
    fc.property(words, (parts) => {
      const summary = parts.join(" ");
      const { headline, details = "" } = splitHeadline(summary, within(40));
      expect(lettersOf(headline + details)).toBe(lettersOf(summary));
      if (!summary.includes("`")) expect(headline.length).toBeLessThanOrEqual(40);
    }),
  );
});

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Query } from "./query.ts";

test("a parameter is found by its decoded name, and not as a part of another", () => {
  const query = new Query("st%61le&tag=near&tag=b");
  expect([query.has("stale"), query.has("near"), query.all("tag")]).toEqual([true, false, ["near", "b"]]);
});

test("every name has the values that URLSearchParams finds", async () => {
  const text = fc.string({ unit: fc.constantFrom("a", "b", "=", "&", "+", "%61", "%", "?") });
  const name = fc.string({ unit: fc.constantFrom("a", "b", " "), maxLength: 2 });
  const property = fc.property(text, name, (text, name) => {
    const query = new Query(text);
    const reference = new URLSearchParams(text);
    expect(query.has(name)).toBe(reference.has(name));
    expect(query.get(name)).toBe(reference.get(name) ?? "");
    expect(query.all(name)).toEqual(reference.getAll(name));
  });
  await fc.assert(property, { numRuns: 2000 });
});

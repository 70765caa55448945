import { expect, test } from "vitest";
import { interned } from "./index.ts";

test("equal values become one object, and different ones stay apart", () => {
  const first = interned({ tags: ["a", "b"] });
  expect(interned({ tags: ["a", "b"] })).toBe(first);
  expect(interned({ tags: ["a,b"] })).toEqual({ tags: ["a,b"] });
  expect([interned([]), interned("[]"), interned({})]).toEqual([[], "[]", {}]);
});

test("neither long values nor many values are kept", () => {
  const long = ["x".repeat(2000)];
  expect(interned([...long])).not.toBe(interned([...long]));
  const early = interned(["early"]);
  for (let i = 0; i < 2000; i++) interned([i]);
  expect(interned(["early"])).not.toBe(early);
});

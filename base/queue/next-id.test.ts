import { expect, test } from "vitest";
import { nextId } from "./next-id.ts";

test("nextId() begins again at 1 after the largest number of 32 bits", () => {
  expect([0, 2 ** 31 - 1, 2 ** 32 - 2, 2 ** 32 - 1].map(nextId)).toEqual([1, 2 ** 31, 2 ** 32 - 1, 1]);
});

import { expect, test, vi } from "vitest";
import * as z from "zod";
import { reportReader } from "./shares.ts";

test("reportReader() parses a text once, and keeps only some of the texts", () => {
  const isChecked = vi.fn(() => true);
  const read = reportReader(z.number().refine(isChecked));
  expect(["1", "2", "1", "{", undefined].map(read)).toEqual([1, 2, 1, undefined, undefined]);
  expect(isChecked).toHaveBeenCalledTimes(2);
  for (let other = 3; other < 100; other++) read(`${other}`);
  isChecked.mockClear();
  expect(read("1")).toBe(1);
  expect(isChecked).toHaveBeenCalledOnce();
});

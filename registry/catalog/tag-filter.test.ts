import { expect, test, vi } from "vitest";
import { tagFilter } from "./tag-filter.ts";

test("tagFilter() needs all required tags and no excluded one, in any case", () => {
  const hasTags = tagFilter(["Blue", "v1"], ["OLD"]);
  const lists = [["blue", "V1", "x"], ["blue"], ["blue", "v1", "old"], []];
  expect(lists.map((tags) => hasTags({ tags }))).toEqual([true, false, false, false]);
});

test("tagFilter() reads the requested tags once, and not per instance", () => {
  const hasTags = tagFilter(
    Array(2000).fill("blue"),
    Array.from({ length: 2000 }, (_, at) => `t${at}`),
  );
  const folded = vi.spyOn(String.prototype, "toLowerCase");
  const found = hasTags({ tags: ["x", "blue"] });
  const { length } = folded.mock.calls;
  folded.mockRestore();
  expect([found, length]).toEqual([true, 2]);
});

import { expect, test } from "vitest";
import { shownRow } from "../../../api/index.ts";
import { reportLimits } from "../limits.ts";
import { failingRowShape, failingRows, RowWatch } from "./row-watch.ts";

const problem = { code: "dns-loop", summary: "x", fix: "y" } as const;

test("a row counts from its second reading, with the time of the first", () => {
  const watch = new RowWatch();
  const read = (state: "ok" | "degraded", nowMs: number) =>
    watch.update([shownRow("dns", state === "ok" ? [] : [problem])], nowMs);
  const lasting = [{ name: "dns", ...problem, sinceMs: 3 }];
  const readings = [
    read("degraded", 1),
    read("ok", 2),
    read("degraded", 3),
    read("degraded", 4),
    read("ok", 5),
  ];
  expect(readings).toEqual([[], [], [], lasting, []]);
});

test("each problem of a row is reported, and a long one keeps its fix", () => {
  const long = { ...problem, summary: "x".repeat(2 * reportLimits.reportTextMax) };
  expect(failingRows(shownRow("dns", [problem, long]))).toEqual([
    { name: "dns", ...problem },
    { name: "dns", ...problem, summary: `${"x".repeat(reportLimits.reportTextMax)}…` },
  ]);
});

test("the row of a later release is read with its unknown code", () => {
  const row = { name: "a", code: "new", summary: "it is full", fix: "raise the limit" };
  expect(failingRowShape.parse(row)).toEqual(row);
});

test("a row that keeps starting becomes a problem", () => {
  const watch = new RowWatch();
  const read = (nowMs: number) =>
    watch.update([{ name: "kubernetes", state: "starting", summary: "listing pods" }], nowMs);
  expect([read(0), read(2000)]).toEqual([[], []]);
  expect(read(8000)).toMatchObject([{ code: "part-starting", summary: "listing pods", sinceMs: 0 }]);
});

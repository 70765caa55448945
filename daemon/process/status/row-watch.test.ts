import { expect, test } from "vitest";
import { statusRow } from "../../../api/index.ts";
import { reportLimits } from "../limits.ts";
import { failingRowShape, failingRows, RowWatch } from "./row-watch.ts";

const problem = { code: "dns-loop", summary: "x", fix: "y" } as const;

test("a row counts from its second reading, with the time of the first", () => {
  const watch = new RowWatch();
  const read = (state: "ok" | "degraded", nowMs: number) =>
    watch.update([statusRow("dns", state === "ok" ? [] : [problem])], nowMs);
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
  expect(failingRows(statusRow("dns", [problem, long]))).toEqual([
    { name: "dns", ...problem },
    { name: "dns", ...problem, summary: `${"x".repeat(reportLimits.reportTextMax)}…` },
  ]);
});

test.each([
  ["0.6.0", { summary: "it is full", fix: "raise the limit" }, "unclassified"],
  ["a later release", { code: "new", summary: "it is full", fix: "raise the limit" }, "new"],
])("the row of %s is read as a problem", (_, row, code) => {
  const read = failingRowShape.parse({ name: "a", ...row });
  expect(read).toEqual({ name: "a", code, summary: "it is full", fix: "raise the limit" });
});

test("a row that keeps starting becomes a problem", () => {
  const watch = new RowWatch();
  const read = (nowMs: number) =>
    watch.update([{ name: "kubernetes", state: "starting", summary: "listing pods" }], nowMs);
  expect([read(0), read(2000)]).toEqual([[], []]);
  expect(read(8000)).toMatchObject([{ code: "part-starting", summary: "listing pods", sinceMs: 0 }]);
});

test("a row without a fix is shown whole", () => {
  const summary = "it is full; run `echo a`";
  expect(failingRowShape.parse({ name: "a", summary })).toEqual({
    name: "a",
    code: "unclassified",
    summary,
    fix: "run `heddle status` and `heddle doctor` there",
  });
});

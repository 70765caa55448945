import { expect, test } from "vitest";
import { RowWatch } from "./row-watch.ts";

test("a row counts from its second reading, with the time of the first", () => {
  const watch = new RowWatch();
  const read = (state: "ok" | "degraded", nowMs: number) =>
    watch.update([{ name: "dns", state, summary: "x" }], nowMs);
  const lasting = [{ name: "dns", summary: "x", sinceMs: 3 }];
  const readings = [
    read("degraded", 1),
    read("ok", 2),
    read("degraded", 3),
    read("degraded", 4),
    read("ok", 5),
  ];
  expect(readings).toEqual([[], [], [], lasting, []]);
});

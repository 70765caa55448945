import { expect, test } from "vitest";
import { reportLimits } from "../../process/limits.ts";
import { NodeAbsences } from "./node-absences.ts";

test.each([
  ["at once beside other servers", false, 0],
  ["after `firstReportMs` on the only server", true, reportLimits.firstReportMs],
])("the report of a node that a starting server finds down is overdue %s", (_, isAlone, dueMs) => {
  const absences = new NodeAbsences(isAlone);
  absences.update([{ name: "h1", liveSince: undefined, owesReport: true }], 1000);
  const returned = { name: "h1", liveSince: 7, owesReport: true };
  expect(absences.isOverdue(returned, 1000)).toBe(!isAlone);
  expect(absences.isOverdue(returned, 1000 + dueMs)).toBe(true);
  expect(absences.since("h1")).toEqual({});
});

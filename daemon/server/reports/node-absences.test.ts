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

test("a node whose lease has ended with an outage of the store gets the whole time for its report", () => {
  const absences = new NodeAbsences(false);
  absences.update([{ name: "h1", liveSince: 7, owesReport: false }], 0);
  absences.missStore(20_000);
  const returned = { name: "h1", liveSince: 9, owesReport: true };
  absences.update([returned], 22_000);
  expect(absences.isOverdue(returned, 22_000)).toBe(false);
  expect(absences.isOverdue(returned, 20_000 + reportLimits.firstReportMs)).toBe(true);
});

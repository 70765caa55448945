/**
 * Finds the problems of the rows that stay in a state other than `ok`, and since when. A row counts from its second
 * consecutive reading, because several parts are degraded for a moment while they start or catch up.
 */

import * as z from "zod";
import type { ComponentStatus } from "../../../api/index.ts";
import { type ProblemCode, type ShownProblem, shown, traitsOf } from "../../../base/problems/index.ts";
import { reportLimits } from "../limits.ts";

export const problemShape = z.object({
  // A process may run a later release, so any code is passed on.
  code: z.string() as z.ZodType as z.ZodType<ProblemCode>,
  subject: z.string().exactOptional(),
  summary: z.string(),
  fix: z.string(),
});

/** A problem with the name of its row, as nodes and servers report it. */
export type FailingRow = ShownProblem & { readonly name: string; readonly sinceMs?: number };

export const failingRowShape = problemShape.extend({ name: z.string(), sinceMs: z.number().exactOptional() });

/** A row that starts has no problems, so it becomes one after this time. */
const startingMaxMs = 8000;

export class RowWatch {
  #sinceMs = new Map<string, number>();

  update(rows: readonly ComponentStatus[], nowMs: number): FailingRow[] {
    const before = this.#sinceMs;
    const failing = rows.filter(({ state }) => state !== "ok");
    this.#sinceMs = new Map(failing.map(({ name }) => [name, before.get(name) ?? nowMs]));
    return failing.flatMap((row): FailingRow | FailingRow[] => {
      const isImmediate = row.problems?.some(({ code }) => traitsOf(code).isImmediate);
      const sinceMs = (isImmediate ? this.#sinceMs : before).get(row.name);
      if (sinceMs === undefined) return [];
      const { name, state, summary } = row;
      if (state === "starting" && nowMs - sinceMs >= startingMaxMs)
        return { name, ...shown({ code: "part-starting", facts: { summary } }), sinceMs };
      return failingRows(row).map((each) => ({ ...each, sinceMs }));
    });
  }
}

/** Returns the problems of the row, within the limits of a report. */
export function failingRows({ name, problems = [] }: ComponentStatus): FailingRow[] {
  return problems.slice(0, reportLimits.reportItemsMax).map((problem) => ({
    name,
    ...problem,
    summary: shortened(problem.summary),
    fix: shortened(problem.fix),
  }));
}

export function shortened(text: string): string {
  const { reportTextMax } = reportLimits;
  const commandLineMax = 5 * reportTextMax;
  // Half a command would fail or do harm. The next report has the commands that are left out here.
  if (text.includes(" && ") && text.length <= commandLineMax) return text;
  const lastCommandAt = text.lastIndexOf(" && ", commandLineMax);
  if (lastCommandAt > 0) return text.slice(0, lastCommandAt);
  return text.length > reportTextMax ? `${text.slice(0, reportTextMax).toWellFormed()}…` : text;
}

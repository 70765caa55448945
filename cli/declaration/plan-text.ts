/** A plan as text: one heading per step, and below it the member in YAML, with `-` and `+` before the lines that differ. */
import { stringify } from "yaml";
import { printable } from "../../base/files/index.ts";
import { formatNumber } from "../../base/text/index.ts";
import type { PlanStep, SetPlan } from "../../features/index.ts";

const actions: Readonly<Record<PlanStep["action"], { readonly mark: string; readonly done: string }>> = {
  create: { mark: "+", done: "created" },
  change: { mark: "~", done: "changed" },
  replace: { mark: "±", done: "replaced" },
  adopt: { mark: "=", done: "adopted" },
  remove: { mark: "-", done: "removed" },
};
/** Unchanged lines around a changed one. */
const contextLines = 3;
/** Distance within which two versions are matched again after a difference. */
const lookaheadLines = 200;

export function planText({ set, steps, unchanged }: SetPlan, tense: "planned" | "done"): string {
  const counts = Object.entries(actions).flatMap(([action, { done }]) => {
    const { length } = steps.filter((step) => step.action === action && !step.refusal);
    return length === 0 ? [] : `${formatNumber(length)} ${tense === "done" ? done : `to ${action}`}`;
  });
  const refused = steps.filter(({ refusal }) => refusal).length;
  if (refused > 0) counts.push(`${formatNumber(refused)} refused`);
  const summary = `set ${set}: ${counts.join(", ") || "nothing to do"}, ${formatNumber(unchanged)} unchanged`;
  return [...steps.flatMap(stepLines), ...(steps.length > 0 ? [""] : []), summary].join("\n");
}

function stepLines({ action, kind, name, from, before, after, refusal }: PlanStep): readonly string[] {
  const notes = [
    ...(action === "replace" ? ["deleted and created again"] : []),
    ...(from === undefined || refusal ? [] : [from === "" ? "adopted" : `adopted from set ${from}`]),
  ];
  const heading = `${refusal ? "!" : actions[action].mark} ${kind} ${name}${notes.length > 0 ? ` (${notes.join("; ")})` : ""}`;
  const content = before
    ? difference(linesOf(before), linesOf(after))
    : linesOf(after).map((line) => `  ${line}`);
  const body = [...content, ...(refusal ? [`  refused: ${refusal.message}`] : [])];
  return [heading, ...body.map((line) => `  ${line}`)].map(printable);
}

function linesOf(content: object = {}): readonly string[] {
  return Object.keys(content).length === 0
    ? []
    : stringify(content, { lineWidth: 0 }).split("\n").slice(0, -1);
}

/** After a difference, continues at the nearest pair of equal lines. That is not always the shortest difference. */
function difference(before: readonly string[], after: readonly string[]): readonly string[] {
  const lines: string[] = [];
  for (let old = 0, now = 0; old < before.length || now < after.length; old++, now++) {
    const [removed, added] = nextMatch(before, after, old, now) ?? [before.length - old, after.length - now];
    for (const end = old + removed; old < end; old++) lines.push(`- ${before[old]}`);
    for (const end = now + added; now < end; now++) lines.push(`+ ${after[now]}`);
    if (old < before.length) lines.push(`  ${before[old]}`);
  }
  const isShown = (at: number) =>
    lines.slice(Math.max(at - contextLines, 0), at + contextLines + 1).some((line) => !line.startsWith(" "));
  return lines.flatMap((line, at) => {
    if (isShown(at)) return line;
    return at === 0 || isShown(at - 1) ? "  …" : [];
  });
}

function nextMatch(before: readonly string[], after: readonly string[], old: number, now: number) {
  for (let distance = 0; distance <= lookaheadLines; distance++)
    for (let removed = 0; removed <= distance; removed++) {
      const line = before[old + removed];
      if (line !== undefined && line === after[now + distance - removed])
        return [removed, distance - removed] as const;
    }
  return undefined;
}

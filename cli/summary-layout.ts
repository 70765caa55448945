/**
 * Lays out the summaries of the status. On a terminal, a summary has at most two lines, and its details stand below it. A
 * pipe or a file gets one line for each, so that `grep` finds all of it.
 */
import { printable } from "../base/files/index.ts";
import { splitHeadline, wordsOf } from "../base/text/index.ts";

/** Undefined: no terminal. */
export type Columns = number | undefined;

const headlineLines = 2;
/** On a narrower terminal, the lines overflow rather than hold one word each. */
const textColumnsMin = 30;

export function terminalColumns(): Columns {
  return process.stdout.isTTY ? process.stdout.columns || 80 : undefined;
}

/** Returns the summary behind `label`, and its details behind `detailsLabel`. */
export function summaryText(label: string, summary: string, detailsLabel: string, columns: Columns): string {
  if (columns === undefined) return `${label}${printable(summary)}`;
  const fits = (text: string) => linesOf(label, text, columns).length <= headlineLines;
  const { headline, details } = splitHeadline(printable(summary), fits);
  return [...linesOf(label, headline, columns), ...linesOf(detailsLabel, details ?? "", columns)].join("\n");
}

/** The operator copies commands, so none is wrapped. A fix without backticks may be one as a whole. */
export function fixText(label: string, fix: string, columns: Columns): string {
  if (columns === undefined || !fix.includes("`")) return `${label}${printable(fix)}`;
  return linesOf(label, printable(fix), columns).join("\n");
}

export interface SummaryRow {
  readonly name: string;
  readonly state: string;
  readonly summary: string;
  /** The summary may contain their fixes. */
  readonly problems?: readonly { readonly fix: string }[] | undefined;
}

/** Returns a table whose last column has the summaries. On a terminal, the fixes leave them for lines of their own. */
export function summaryTable(title: string, rows: readonly SummaryRow[], columns: Columns): string {
  const all: readonly SummaryRow[] = [{ name: title, state: "STATE", summary: "SUMMARY" }, ...rows];
  const cell = (text: string) => printable(text || "-");
  const widthOf = (field: "name" | "state") => Math.max(...all.map((row) => cell(row[field]).length)) + 2;
  const nameWidth = widthOf("name");
  const stateWidth = widthOf("state");
  const below = (word: string) => `  ${word}`.padEnd(nameWidth + stateWidth);
  const texts = all.flatMap(({ name, state, summary, problems = [] }) => {
    const fixes = columns === undefined ? [] : problems.filter(({ fix }) => summary.includes(`; ${fix}`));
    const cause = fixes.reduce((text, { fix }) => text.replace(`; ${fix}`, ""), summary);
    const label = cell(name).padEnd(nameWidth) + cell(state).padEnd(stateWidth);
    return [
      summaryText(label, cause || "-", below("details"), columns),
      ...new Set(fixes.map(({ fix }) => fixText(below("fix"), fix, columns))),
    ];
  });
  return texts.join("\n");
}

function linesOf(label: string, text: string, columns: number): string[] {
  const width = Math.max(textColumnsMin, columns - label.length);
  const lines: string[] = [];
  for (const word of wordsOf(text)) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + 1 + word.length <= width)
      lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(word);
  }
  return lines.map((line, at) => (at === 0 ? label : " ".repeat(label.length)) + line);
}

/**
 * The causes and fixes within a status row. Pure.
 *
 * A row should list them as `findings` in its details. Each then becomes a problem of its own in `heddle status --fabric`
 * and in `heddle doctor`. Other rows have only a summary, in which causes, notes and advice may alternate.
 */
import type { ComponentStatus } from "../../../api/index.ts";

export interface RowFinding {
  /** The cause and its effect. It holds no counter or age, because each change is reported and stored. */
  readonly summary: string;
  readonly fix: string;
}

/** Summaries and errors read `<cause>; <what to do>`, and the second part begins with a verb. */
const advice =
  /^(?:add|allow|check|choose|close|correct|delete|free|give|grant|install|let|make|raise|recreate|register|remove|repair|repeat|replace|restart|restore|run|see|set|start|stop|upgrade|use) /;
const furtherAdvice = /^(?:`|(?:if|for|or|otherwise|then) )/;
/** A semicolon within backticks or parentheses belongs to a command or to a quoted error. */
const clause = /(?:`[^`]*`|\([^()]*\)|[^;]|;(?! ))+/g;

/** Returns no row without a finding. */
export function rowOfFindings(name: string, findings: readonly RowFinding[]): ComponentStatus[] {
  if (findings.length === 0) return [];
  const summary = findings.map((each) => `${each.summary}; ${each.fix}`).join(". Also, ");
  return [{ name, state: "degraded", summary, details: { findings } }];
}

export function findingsOf({ details }: Pick<ComponentStatus, "details">): readonly RowFinding[] {
  return (details?.["findings"] ?? []) as readonly RowFinding[];
}

/** Sorts the clauses of a summary into statements and advice, wherever they stand. */
export function splitAdvice(text: string): { readonly summary: string; readonly fix?: string } {
  const statements: string[] = [];
  const fixes: string[] = [];
  let isAdvice = false;
  for (const each of text.match(clause) ?? []) {
    const words = each.trimStart();
    isAdvice = statements.length > 0 && (advice.test(words) || (isAdvice && furtherAdvice.test(words)));
    (isAdvice ? fixes : statements).push(words);
  }
  return { summary: statements.join("; "), ...(fixes.length > 0 && { fix: fixes.join("; ") }) };
}

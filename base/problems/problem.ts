/**
 * A problem is a value: programs read its code and its subject, and only people read its words.
 * Tailscale's package `health` declares its warnings in the same way.
 */
import type { ProblemCode } from "./registry.ts";

export interface Problem {
  readonly code: ProblemCode;
  /** The name of the machine that has the problem, if that may be another one than the reporting machine. */
  readonly subject?: string;
  /** The cause and its effect. It should hold no counter or age, because each change is reported and stored. */
  readonly summary: string;
  readonly fix: string;
}

/** The words of a problem, for a function whose caller knows the code. */
export type Advice = Pick<Problem, "summary" | "fix">;

export function describeProblem({ summary, fix }: Advice): string {
  return `${summary}; ${fix}`;
}

/** Errors read `<cause>; <what to do>`, and the second part begins with a verb. */
const advice =
  /^(?:add|allow|check|choose|close|connect|correct|delete|forget|free|give|grant|install|let|make|raise|recreate|register|remove|repair|repeat|replace|restart|restore|run|see|set|start|stop|upgrade|use) /;
const furtherAdvice = /^(?:`|(?:if|for|or|otherwise|then|to) )/;
/** A semicolon within backticks or parentheses belongs to a command or to a quoted error. */
const clause = /(?:`[^`]*`|\([^()]*\)|[^;]|;(?! ))+/g;

/**
 * Sorts the clauses of a text into statements and advice. Use it only for a text that quotes the message of an error, or that
 * an earlier release has written. `fallback` is the fix if the text has no advice.
 */
export function problemOfError(code: ProblemCode, text: string, fallback = "see the log"): Problem {
  const statements: string[] = [];
  const fixes: string[] = [];
  let isAdvice = false;
  for (const each of text.match(clause) ?? []) {
    const words = each.trimStart();
    isAdvice = statements.length > 0 && (advice.test(words) || (isAdvice && furtherAdvice.test(words)));
    (isAdvice ? fixes : statements).push(words);
  }
  return { code, summary: statements.join("; "), fix: fixes.join("; ") || fallback };
}

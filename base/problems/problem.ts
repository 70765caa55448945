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

/** Returns the problem for the words of an error. `fallback` is the fix if they have none. */
export function problemOfFault(
  code: ProblemCode,
  { summary, fix }: { readonly summary: string; readonly fix?: string | undefined },
  fallback = "see the log",
): Problem {
  return { code, summary, fix: fix ?? fallback };
}

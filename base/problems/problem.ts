/**
 * A problem is data: a code, an owner and its facts. Always holds: only `wordsOf` makes its sentences, from the declaration of
 * its code, and no program reads them.
 */
import type { Advice } from "./declaration.ts";
import { type FactsOf, type ProblemCode, traitsOf } from "./registry.ts";

/** A thing that a problem tells of. `services` stands for any service of the owner, and `tokens` for its ACL tokens. */
export type Mention = { readonly service: string } | { readonly node: string } | "services" | "tokens";

/** The facts that decide who sees a problem. No status shows them. */
interface Ownership {
  /** The owner. A problem without one is the operator's. */
  readonly tenant?: string | undefined;
  /** The name of the owner's entry that has the problem. The owner's words are then made from it alone. */
  readonly entry?: string;
  /** A token must be able to read all of these. */
  readonly mentions?: readonly Mention[];
}

interface Located {
  /** The name of the machine that has the problem, if that may be another one than the reporting machine. */
  readonly subject?: string;
}

export type Problem<Code extends ProblemCode = ProblemCode> = Ownership &
  Located &
  { [Each in Code]: { readonly code: Each } & FactsOf<Each> }[Code];

/** A problem as it leaves a process, in JSON or in a report. The reader may be of another release, and not know the code. */
export interface ShownProblem extends Advice, Located {
  readonly code: ProblemCode;
}

/** A problem on its way to a tenant. One with an entry needs no words, and one without a code is in no status of the operator. */
export type OwnedProblem = Ownership &
  (
    | Problem
    | { readonly code: ProblemCode; readonly entry: string }
    | (Advice & { readonly code?: ProblemCode })
  );

/** A problem of another process has its words already. */
export function wordsOf(problem: Problem | Advice): Advice {
  if ("summary" in problem) return problem;
  const { words } = traitsOf(problem.code);
  return (words as (facts: unknown) => Advice)("facts" in problem ? problem.facts : undefined);
}

export function shown(problem: Problem): ShownProblem {
  const { code, subject } = problem;
  return { code, ...(subject !== undefined && { subject }), ...wordsOf(problem) };
}

export function describeProblem(problem: Problem | Advice): string {
  const { summary, fix } = wordsOf(problem);
  return `${summary}; ${fix}`;
}

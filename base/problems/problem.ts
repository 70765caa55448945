/** A problem is a value: programs read its code, its subject and its owner, and only people read its words. */
import type { ProblemCode } from "./registry.ts";

/** The words of any finding. */
export interface Advice {
  /** The cause and its effect. It should hold no counter or age, because each change is reported and stored. */
  readonly summary: string;
  readonly fix: string;
}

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

export interface Problem extends Advice, Ownership {
  readonly code: ProblemCode;
  /** The name of the machine that has the problem, if that may be another one than the reporting machine. */
  readonly subject?: string;
}

/** A problem on its way to a tenant. One with an entry needs no words, and one without a code is in no status of the operator. */
export type OwnedProblem = Ownership &
  ({ readonly code: ProblemCode; readonly entry: string } | (Advice & { readonly code?: ProblemCode }));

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

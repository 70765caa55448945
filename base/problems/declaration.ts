/**
 * The declaration of a problem's code: its words, how it relates to others, and what a tenant reads of it. Without `effect` and
 * `forOwner`, the problem is the operator's alone. Tailscale's package `health` declares its warnings in the same way.
 */

/** The words of any finding. */
export interface Advice {
  /** The cause and its effect. It should hold no counter or age, because each change is reported and stored. */
  readonly summary: string;
  readonly fix: string;
}

/** Makes the sentences of a problem. The parameter gives the type of its facts. */
export type Words = (facts: never) => Advice;

/** The default of `Code` keeps the literal types of the causes, which `declareProblems` checks. */
export interface ProblemDeclaration<Code = `${string}-${string}`> {
  readonly words: Words;
  /** While a machine has one of these problems, this one is a consequence there, and is left out. */
  readonly explainedBy?: readonly Code[];
  /** `heddle doctor` counts it among its own findings, although only a running process can observe it. */
  readonly isForDoctor?: boolean;
  /** The status of the fabric gets it at its first reading, because the process may not live until the second. */
  readonly isImmediate?: boolean;
  /** The sentence for each tenant with containers or services on a node of the operator that has the problem. */
  readonly effect?: string;
  /**
   * The words for the tenant that owns the problem. `summary` makes them from the names of its entries alone. Without `summary`,
   * the tenant reads the problem's own words, and `fix` replaces a fix that needs the operator's rights.
   */
  readonly forOwner?:
    | { readonly summary: (entries: string) => string; readonly fix: string }
    | { readonly summary?: never; readonly fix?: string };
}

/** A code that has only words is declared by them alone. */
export type ProblemDeclarations = Readonly<Record<string, ProblemDeclaration | Words>>;

/** Keeps the consequences of a problem out of the status, so that one cause is one problem with one fix. Pure. */
import { type Problem, type ProblemCode, traitsOf } from "../../base/problems/index.ts";

/** The problems that a node or a server has reported, or that were observed of it. */
export interface Reporter {
  readonly name: string;
  readonly problems: readonly Pick<Problem, "code" | "subject">[];
}

export class Causes {
  readonly #all: ReadonlySet<string>;

  constructor(reporters: readonly Reporter[]) {
    this.#all = new Set(
      reporters.flatMap(({ name, problems }) =>
        problems.map(({ code, subject = name }) => keyOf(code, subject)),
      ),
    );
  }

  has(code: ProblemCode, machine: string): boolean {
    return this.#all.has(keyOf(code, machine));
  }

  /** Returns true if the machine has another problem from which this one follows. */
  explain(code: ProblemCode, machine: string): boolean {
    return traitsOf(code).explainedBy?.some((cause) => this.has(cause, machine)) ?? false;
  }
}

function keyOf(code: ProblemCode, machine: string): string {
  return `${code} ${machine.toLowerCase()}`;
}

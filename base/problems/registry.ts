/**
 * The codes of all problems in one closed union. Released codes keep their meaning.
 * `npm run docs` generates docs/reference/problems.md from their comments.
 */
import { hostProblems } from "./codes/host.ts";
import { nodeProblems } from "./codes/nodes.ts";
import { processProblems } from "./codes/processes.ts";
import { serverProblems } from "./codes/servers.ts";

const declared = { ...serverProblems, ...nodeProblems, ...hostProblems, ...processProblems };

export type ProblemCode = keyof typeof declared;

interface Traits {
  /** While a machine has one of these problems, this one is a consequence there, and is left out. */
  readonly explainedBy?: readonly ProblemCode[];
  /** `heddle doctor` counts it among its own findings, although only a running process can observe it. */
  readonly isForDoctor?: boolean;
  /** The status of the fabric gets it at its first reading, because the process may not live until the second. */
  readonly isImmediate?: boolean;
}

const traits: ReadonlyMap<string, Traits> = new Map(Object.entries(declared));

export const problemCodes = Object.keys(declared) as ProblemCode[];

/** A code that only a later release knows has no traits. */
export function traitsOf(code: string): Traits {
  return traits.get(code) ?? {};
}

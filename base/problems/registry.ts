/**
 * The codes of all problems in one closed union. Released codes keep their meaning.
 * A feature has its codes in its `declared.ts`. `npm run docs` generates docs/reference/problems.md from their comments.
 */
import { hostProblems } from "./codes/host.ts";
import { nodeProblems } from "./codes/nodes.ts";
import { processProblems } from "./codes/processes.ts";
import { serverProblems } from "./codes/servers.ts";
import type { ProblemDeclaration } from "./declaration.ts";

const ofModules = { ...serverProblems, ...nodeProblems, ...hostProblems, ...processProblems };

// biome-ignore lint/suspicious/noEmptyInterface: features/declare-features.ts adds the codes of the features as keys.
export interface FeatureProblems {}

export type ProblemCode = keyof typeof ofModules | keyof FeatureProblems;

type Traits = ProblemDeclaration<ProblemCode>;

const declared = new Map<string, Traits>(Object.entries(ofModules));

export function declareProblems(problems: Readonly<Record<string, Traits>>): void {
  for (const [code, traits] of Object.entries(problems)) declared.set(code, traits);
}

export function problemCodes(): ProblemCode[] {
  return [...declared.keys()] as ProblemCode[];
}

/** A code that only a later release knows has no traits, so no tenant sees it. */
export function traitsOf(code: string): Traits {
  return declared.get(code) ?? {};
}

/**
 * The codes of all problems in one closed union. Released codes keep their meaning.
 * A feature has its codes in its `declared.ts`. `npm run docs` generates docs/reference/problems.md from their comments.
 */

import { bgpProblems } from "./codes/bgp.ts";
import { containerProblems } from "./codes/containers.ts";
import { etcdProblems } from "./codes/etcd.ts";
import { hostProblems } from "./codes/host.ts";
import { linkProblems } from "./codes/links.ts";
import { nodeProblems } from "./codes/nodes.ts";
import { pathProblems } from "./codes/paths.ts";
import { processProblems } from "./codes/processes.ts";
import { recoveryProblems } from "./codes/recovery.ts";
import { serverProblems } from "./codes/servers.ts";
import type { ProblemDeclaration, Words } from "./declaration.ts";

const ofModules = {
  ...serverProblems,
  ...nodeProblems,
  ...hostProblems,
  ...processProblems,
  ...etcdProblems,
  ...recoveryProblems,
  ...linkProblems,
  ...bgpProblems,
  ...pathProblems,
  ...containerProblems,
};

// biome-ignore lint/suspicious/noEmptyInterface: features/declare-features.ts adds the declarations of the features.
export interface FeatureProblems {}

type Declarations = typeof ofModules & FeatureProblems;

export type ProblemCode = keyof Declarations;

/** A code whose words take no parameter has no field `facts`. */
export type FactsOf<Code extends ProblemCode> = FactsFor<
  Declarations[Code] extends { words: infer Own } ? Own : Declarations[Code]
>;

type FactsFor<Own> = Own extends () => unknown
  ? unknown
  : Own extends (facts: infer Facts) => unknown
    ? { readonly facts: Facts }
    : never;

type Traits = ProblemDeclaration<ProblemCode>;

const declared = new Map<string, Traits>();
declareProblems(ofModules);

export function declareProblems(problems: Readonly<Record<string, Traits | Words>>): void {
  for (const [code, each] of Object.entries(problems))
    declared.set(code, "words" in each ? each : { words: each });
}

export function problemCodes(): ProblemCode[] {
  return [...declared.keys()] as ProblemCode[];
}

/** A code that only a later release knows has no traits, so no tenant sees it. */
export function traitsOf(code: string): Partial<Traits> {
  return declared.get(code) ?? {};
}

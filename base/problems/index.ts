/** Problems that the status shows. There is one type and one registry of codes. */

export { cutOffCause } from "./codes/containers.ts";
export { outgrownFix, recoveryCommand } from "./codes/etcd.ts";
export { installCommand } from "./codes/host.ts";
export { emptyConntrack, raiseConntrack } from "./codes/nodes.ts";
export { crashWords, plainHttpFix } from "./codes/processes.ts";
export { olderStoreOfTenantFix, otherStoreFix } from "./codes/recovery.ts";
export { templateRenewal, withoutStore } from "./codes/servers.ts";
export type { Advice, ProblemDeclarations } from "./declaration.ts";
export {
  describeProblem,
  type Mention,
  type OwnedProblem,
  type Problem,
  type ShownProblem,
  shown,
  wordsOf,
} from "./problem.ts";
export {
  declareProblems,
  type FeatureProblems,
  type ProblemCode,
  problemCodes,
  traitsOf,
} from "./registry.ts";
export {
  askOperator,
  bothPorts,
  byKind,
  type Counted,
  type EtcdPorts,
  ending,
  type Flags,
  type Listed,
  type Maybe,
  type Named,
  nodesNamed,
  ofFault,
} from "./wording.ts";

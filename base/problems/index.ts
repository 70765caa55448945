/** Problems that the status shows. There is one type and one registry of codes. */
export { askOperator, type ProblemDeclarations } from "./declaration.ts";
export {
  type Advice,
  describeProblem,
  type Mention,
  type OwnedProblem,
  type Problem,
  problemOfFault,
} from "./problem.ts";
export {
  declareProblems,
  type FeatureProblems,
  type ProblemCode,
  problemCodes,
  traitsOf,
} from "./registry.ts";

/** Problems that the status shows. There is one type and one registry of codes. */
export { type Advice, describeProblem, type Problem, problemOfFault } from "./problem.ts";
export { type ProblemCode, problemCodes, traitsOf } from "./registry.ts";

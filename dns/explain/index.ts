/** Explains why a question gets its answer. */
export { type ExplainParts, explain } from "./explain.ts";
export type { ExplainedInstance, ExplainQuestion, Explanation } from "./explanation.ts";

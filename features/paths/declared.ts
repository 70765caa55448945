/** The declarations of path probes. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** The node cannot read the answers to its probes. */
    "paths-unprobed": {},
  } satisfies ProblemDeclarations,
};

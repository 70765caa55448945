/** The declarations of the fast path. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** The kernel has tcx, but the fast path is not active, is incomplete, or could not be removed. */
    "fast-path-failing": {},
  } satisfies ProblemDeclarations,
};

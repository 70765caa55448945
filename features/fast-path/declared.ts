/** The declarations of the fast path. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  tables: {
    offers: {
      family: "inet",
      name: "heddle_fast_path",
      holds: "a network, with its pools and its rules in the kernel",
    },
  } as const,
  problems: {
    /** The kernel has tcx, but the fast path is not active, is incomplete, or could not be removed. */
    "fast-path-failing": {},
  } satisfies ProblemDeclarations,
};

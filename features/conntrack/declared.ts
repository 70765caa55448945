/** The declarations of tracked flows. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** Tracked connections that should have ended cannot be deleted. */
    "flows-not-ended": { effect: "connections that a policy no longer allows may stay open" },
  } satisfies ProblemDeclarations,
};

/** The declarations of the flow log. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** Refused packets are not recorded. */
    "flow-log-failing": { effect: "refused packets are not recorded" },
  } satisfies ProblemDeclarations,
};

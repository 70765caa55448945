/** The declarations of egress by DNS name. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** Addresses that a policy allows by name have hit a limit, or did not reach the kernel or the run directory. */
    "egress-names-failing": {
      forOwner: {
        summary: (names) => `addresses that a policy allows by name were dropped or came late (${names})`,
        fix: "use narrower wildcards, or allow the range with an ipBlock; if that does not help, ask the operator",
      },
    },
  } satisfies ProblemDeclarations,
};

/** The declarations of public addresses. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** A public address is not announced or is in conflict, or a service gets none. */
    "public-address-failing": { forOwner: {} },
  } satisfies ProblemDeclarations,
};

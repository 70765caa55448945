/** The declarations of the room in the conntrack table. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** The connection tracking table is nearly full. */
    "conntrack-filling": { isForDoctor: true },
    /** A network fills the connection tracking table, so the node refuses its new connections. */
    "conntrack-refusing": { isForDoctor: true, forOwner: {} },
  } satisfies ProblemDeclarations,
};

/** The declarations of tracked flows. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  tables: {
    ended: {
      family: "inet",
      name: "heddle_ended",
      holds: "a network, with its pools and its rules in the kernel",
      refuses: true,
    },
    crowded: {
      family: "inet",
      name: "heddle_conntrack",
      holds: "an entry of a node's conntrack table",
      refuses: true,
    },
  } as const,
  problems: {
    /** Tracked connections that should have ended cannot be deleted. */
    "flows-not-ended": { effect: "connections that a policy no longer allows may stay open" },
    /** The connection tracking table is nearly full. */
    "conntrack-filling": { isForDoctor: true },
    /** A network fills the connection tracking table, so the node refuses its new connections. */
    "conntrack-refusing": { isForDoctor: true, forOwner: {} },
  } satisfies ProblemDeclarations,
};

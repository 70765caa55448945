/** The declarations of tracked flows. */
import type { Counted, Maybe, Named, ProblemDeclarations } from "../../base/problems/index.ts";
import { byKind, emptyConntrack, raiseConntrack } from "../../base/problems/index.ts";

type Refusal = Named<"network" | "direction"> & Maybe<"tenant" | "busiest">;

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
    "flows-not-ended": {
      effect: "connections that a policy no longer allows may stay open",
      words: byKind({
        gap: ({ error }: Named<"error">) => ({
          summary: `flows that got in while the rules were missing may still be open: ${error.split("\n")[0]}; the agent keeps trying`,
          fix: "if this lasts, see the log",
        }),
        removed: ({ error }: Named<"error">) => ({
          summary: `tracked connections of removed containers and ports cannot be deleted: ${error}`,
          fix: "run `modprobe nf_conntrack_netlink`",
        }),
      }),
    },
    /** The connection tracking table is nearly full. */
    "conntrack-filling": {
      isForDoctor: true,
      words: ({ max, percent }: Counted<"max" | "percent">) => ({
        summary: `the connection tracking table is over ${percent}% full (nf_conntrack_max is ${max}), and Linux will drop new connections when it is full`,
        fix: emptyConntrack(max),
      }),
    },
    /** A network fills the connection tracking table, so the node refuses its new connections. */
    "conntrack-refusing": {
      isForDoctor: true,
      forOwner: {},
      words: byKind({
        node: ({ max, ...refusal }: Refusal & Counted<"max">) => {
          const network = `network ${refusal.network}${refusal.tenant === undefined ? "" : ` of tenant ${refusal.tenant}`}`;
          const table = `the connection tracking table (nf_conntrack_max is ${max})`;
          return {
            summary:
              refusal.direction === "from"
                ? `${network} fills ${table}, so the node refuses its new connections`
                : `outside clients of ${network} fill ${table}, so the node refuses their new connections`,
            fix: `${closing(refusal)}, or ${raiseConntrack(max)}`,
          };
        },
        own: (refusal: Refusal) => ({
          summary: `network ${refusal.network} has too many connections${refusal.direction === "from" ? "" : " from outside clients"}, so the node refuses new ones`,
          fix: `${closing(refusal)}, or ask the operator for a larger connection tracking table`,
        }),
      }),
    },
  } satisfies ProblemDeclarations,
};

function closing({ network, busiest }: Refusal): string {
  return busiest
    ? `stop the container at ${busiest} or close its connections`
    : `close connections of ${network}`;
}

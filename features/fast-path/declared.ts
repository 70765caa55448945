/** The declarations of the fast path. */

import type { Fault } from "../../base/errors/index.ts";
import { byKind, type Flags, type Named, type ProblemDeclarations } from "../../base/problems/index.ts";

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
    "fast-path-failing": byKind({
      kernel: ({
        isActive,
        what,
        summary,
        fix = "see the log",
      }: Fault & Named<"what"> & Flags<"isActive">) => ({
        summary: `${isActive ? `incomplete at ${what}` : "not active"}: ${summary}; retrying within a minute`,
        fix,
      }),
      refused: ({ error }: Named<"error">) => ({
        summary: `not active, so packets take the normal path: ${error}`,
        fix: "allow the system call bpf(2) for the agent, or start it with --no-fast-path",
      }),
      leftover: ({ error }: Named<"error">) => ({
        summary: `turned off, but not removed: ${error}`,
        fix: "restart the agent to try again",
      }),
    }),
  } satisfies ProblemDeclarations,
};

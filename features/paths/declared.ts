/** The declarations of path probes. */
import type { Counted, Named, ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** The node cannot read the answers to its probes. */
    "paths-unprobed": ({ error, group }: Named<"error"> & Counted<"group">) => ({
      summary: `paths are not probed: ${error}`,
      fix: `run \`modprobe nfnetlink_log\` or stop the program that uses nflog group ${group}, and restart the agent`,
    }),
  } satisfies ProblemDeclarations,
};

/** The declarations of the flow log. */
import type { Counted, Named, ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** Refused packets are not recorded. */
    "flow-log-failing": {
      effect: "refused packets are not recorded",
      words: ({ error, group }: Named<"error"> & Counted<"group">) => ({
        summary: `refused packets are not recorded: ${error.split("\n")[0]}`,
        fix: `run \`modprobe -a nfnetlink_log nft_log nft_limit\`, and keep other programs off nflog group ${group}`,
      }),
    },
  } satisfies ProblemDeclarations,
};

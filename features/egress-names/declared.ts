/** The declarations of egress by DNS name. */
import { byKind, type Counted, type Named, type ProblemDeclarations } from "../../base/problems/index.ts";

const fewerNames = "use narrower wildcards, or allow the range with an ipBlock";

type Loss = Named<"container" | "name"> & Counted<"max">;

export const declared = {
  problems: {
    /** Addresses that a policy allows by name have hit a limit, or did not reach the kernel or the run directory. */
    "egress-names-failing": {
      forOwner: {
        summary: (names) => `addresses that a policy allows by name were dropped or came late (${names})`,
        fix: "use narrower wildcards, or allow the range with an ipBlock; if that does not help, ask the operator",
      },
      words: byKind({
        container: ({ container, name, max }: Loss) => ({
          summary: `${container} has the maximum of ${max} addresses and lost one of ${name}`,
          fix: fewerNames,
        }),
        node: ({ container, name, max }: Loss) => ({
          summary: `the node has the maximum of ${max} addresses, and ${container} lost one of ${name}`,
          fix: fewerNames,
        }),
        kernel: ({ container, name }: Loss) => ({
          summary: `${container} got an answer for ${name} before the kernel had its addresses`,
          fix: "see the row policies",
        }),
        file: ({ error }: Named<"error">) => ({
          summary: `a restart would lose the addresses: ${error}`,
          fix: "check the run directory",
        }),
      }),
    },
  } satisfies ProblemDeclarations,
};

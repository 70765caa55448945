/** The declarations of BGP. */

import { ofFault, type ProblemDeclarations } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";

export const declared = {
  keys: { [fabricSettings]: ["bgp/peers/"] },
  problems: {
    /** BIRD does not run, or refuses its configuration. */
    "bgp-failing": {
      effect: "some routes are not exchanged by BGP, so containers may be unreachable",
      words: ofFault(),
    },
  } satisfies ProblemDeclarations,
};

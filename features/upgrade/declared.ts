/** The declarations of upgrades. */

import type { ErrorDeclarations } from "../../base/errors/index.ts";
import type { ProblemDeclarations } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";

export const declared = {
  keys: { [fabricSettings]: ["upgrade/"] },
  problems: {
    /** All hosts run this release, but `heddle upgrade finish` has not run, or was interrupted. */
    "upgrade-unfinished": { explainedBy: ["recovery-running"] },
    /** A server or a node runs a release that the fabric no longer works with. */
    "release-too-old": {},
  } satisfies ProblemDeclarations,
  errors: {
    /**
     * `heddle upgrade finish` changed nothing: a server or a live node runs the previous release, or a recovery is running.
     * Fix: Upgrade the hosts that the message names, or complete the recovery. Then repeat the command.
     */
    DAEMON_UPGRADE_REFUSED: { http: 409 },
  } satisfies ErrorDeclarations,
};

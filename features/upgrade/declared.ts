/** The declarations of upgrades. */

import type { ErrorDeclarations } from "../../base/errors/index.ts";
import { byKind, type Named, nodesNamed, type ProblemDeclarations } from "../../base/problems/index.ts";
import { fabricSettings } from "../../base/tenancy/index.ts";

const finish = "run `heddle upgrade finish` on a server's host";

type HostsByRole = ReadonlyMap<string, readonly Named<"name" | "release">[]>;

export const declared = {
  keys: { [fabricSettings]: ["upgrade/"] },
  problems: {
    /** All hosts run this release, but `heddle upgrade finish` has not run, or was interrupted. */
    "upgrade-unfinished": {
      explainedBy: ["recovery-running"],
      words: byKind({
        migrating: ({ own }: Named<"own">) => ({
          summary: `the finish of the upgrade to ${own} has begun, and has not migrated all records`,
          fix: `${finish} again`,
        }),
        due: ({ own, previous }: Named<"own" | "previous">) => ({
          summary: `all hosts run ${own}, but the upgrade is not finished`,
          fix: `${finish} when you no longer need a rollback to ${previous}`,
        }),
      }),
    },
    /** A server or a node runs a release that the fabric no longer works with. */
    "release-too-old": ({ own, hosts }: { own: string; hosts: HostsByRole }) => ({
      summary: `these hosts run a release that is too old for the fabric: ${describeHosts(hosts)}`,
      fix: `install ${own} there`,
    }),
  } satisfies ProblemDeclarations,
  errors: {
    /**
     * `heddle upgrade finish` changed nothing: a server or a live node runs the previous release, or a recovery is running.
     * Fix: Upgrade the hosts that the message names, or complete the recovery. Then repeat the command.
     */
    DAEMON_UPGRADE_REFUSED: { http: 409 },
  } satisfies ErrorDeclarations,
};

export function describeHosts(hosts: HostsByRole): string {
  return [...hosts]
    .map(([role, each]) =>
      nodesNamed(each.map(({ name, release }) => `${name} (${release})`).toSorted(), role),
    )
    .join(" and ");
}

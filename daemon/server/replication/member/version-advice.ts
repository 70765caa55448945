/**
 * Names the members whose etcd should be replaced. This is advice and no problem of the status: such a fabric works, and
 * Debian 12 has no other etcd. Pure.
 */
import { compareVersions } from "../../../../base/text/index.ts";
import { type ClusterView, labelOf, oldestVersion } from "./cluster-view.ts";
import { versionProblem } from "./program.ts";

/** Before these releases, a leader that has stalled ends every lease that is shorter than its stall (etcd#15247). */
function endsLeasesEarly(version: string): boolean {
  return compareVersions(version, version.startsWith("3.4.") ? "3.4.31" : "3.5.13") < 0;
}

export function versionAdvice({ members }: Pick<ClusterView, "members">): string | undefined {
  const oldest = oldestVersion(members);
  if (oldest === undefined) return undefined;
  const on = (matches: (version: string) => boolean) => {
    const found = members.filter(({ version }) => version !== undefined && matches(version));
    const versions = new Set(found.map(({ version }) => version));
    return `etcd ${[...versions].join(", ")} on ${found.map(labelOf).join(", ")}`;
  };
  const fix = "install the package heddle-etcd there";
  if (members.some(({ version }) => version !== undefined && endsLeasesEarly(version)))
    return `${on(endsLeasesEarly)} can end TTLs early after a stall (etcd#15247); ${fix}`;
  const holdsBack = (version: string) => versionProblem("3.6.0", version) !== undefined;
  const isUpgrading = members.some(({ version = oldest }) => version !== oldest);
  if (!isUpgrading || !holdsBack(oldest)) return undefined;
  return `${on(holdsBack)} keeps all servers from etcd 3.6; ${fix}`;
}

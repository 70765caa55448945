/** The row `releases` of `heddle status`: which versions run, and who lacks a feature that the fabric uses. */

import type { ComponentStatus } from "../../api/index.ts";
import { count } from "../../base/text/index.ts";
import {
  capabilitiesInUse,
  describeShortfall,
  type FabricUse,
  findShortfalls,
  type Member,
  unknownVersion,
} from "../../control/index.ts";

export const releasesName = "releases";

export function releaseComponent(use: FabricUse, members: readonly Member[]): ComponentStatus {
  const shortfalls = findShortfalls(use, members);
  const details = { inUse: capabilitiesInUse(use) };
  if (shortfalls.length === 0)
    return { name: releasesName, state: "ok", summary: countVersions(members), details };
  const summary = `${shortfalls.map(describeShortfall).join("; ")}; upgrade, or remove what uses the feature`;
  return { name: releasesName, state: "degraded", summary, details };
}

function countVersions(members: readonly Member[]): string {
  const groups = Map.groupBy(members, ({ role, version }) => `${role} ${version}`).values();
  const counts = groups.map((group) => {
    const [{ role, version }] = group as [Member];
    const release = version === unknownVersion ? "unknown version" : version;
    return `${count(group.length, role)} of ${release}`;
  });
  return [...counts].join(", ") || "no node is known yet";
}

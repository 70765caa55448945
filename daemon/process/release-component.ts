/** The row `releases` of `heddle status`: which versions run, and who lacks a feature that the fabric uses. */

import { type ComponentStatus, statusRow } from "../../api/index.ts";
import { count } from "../../base/text/index.ts";
import {
  type Capability,
  capabilitiesInUse,
  describeShortfall,
  type FabricUse,
  featureOf,
  findShortfalls,
  type Member,
  undoSteps,
  unknownVersion,
} from "../../control/index.ts";

export const releasesName = "releases";
const namedPoliciesMax = 3;
/** Per capability. A rollback that is refused again names the next ones. */
const undoStepsMax = 10;

export type ReleaseDetails = {
  readonly inUse: readonly Capability[];
  readonly policies?: Readonly<Partial<Record<Capability, string>>>;
  /** The steps that end the use of each capability. */
  readonly undo: Readonly<Partial<Record<Capability, readonly string[]>>>;
};

export function releaseComponent(use: FabricUse, members: readonly Member[]): ComponentStatus {
  const shortfalls = findShortfalls(use, members);
  const policies = policiesByCapability(use);
  const inUse = capabilitiesInUse(use);
  const undo = Object.fromEntries(inUse.map((each) => [each, undoSteps(each, use).slice(0, undoStepsMax)]));
  const details: ReleaseDetails = { inUse, undo, ...(Object.keys(policies).length > 0 && { policies }) };
  if (shortfalls.length === 0) return statusRow(releasesName, [], { ok: countVersions(members), details });
  const summary = shortfalls.map(describeShortfall).join("; ");
  const fix = "upgrade those processes, or stop using the feature";
  return statusRow(releasesName, [{ code: "release-lacks-feature", summary, fix }], { details });
}

/** Names the first policies that use each capability, for a refused rollback. */
function policiesByCapability({ policies = [] }: FabricUse): Readonly<Record<string, string>> {
  const uses = capabilitiesInUse({ policies }).map((capability) => {
    const names = policies
      .filter((policy) => featureOf(capability).isUsed?.({ policies: [policy] }))
      .map(({ network, name }) => `${network}/${name}`);
    const more = names.length > namedPoliciesMax ? ` and ${names.length - namedPoliciesMax} more` : "";
    return [capability, `${names.slice(0, namedPoliciesMax).join(", ")}${more}`];
  });
  return Object.fromEntries(uses);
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

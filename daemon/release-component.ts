/** The row `releases` of `heddle status`: which versions run, and who lacks a feature that the fabric uses. */
import type { ComponentStatus } from "../api/index.ts";
import {
  type ControlClient,
  capabilitiesInUse,
  describeShortfall,
  type FabricUse,
  featureOf,
  findShortfalls,
  type Member,
  membersOf,
  unknownVersion,
  withheldBy,
} from "../control/index.ts";
import type { ViewCatalog } from "./names/view-catalog.ts";
import type { Dataplane } from "./node/dataplane.ts";
import type { ServiceAddresses } from "./node/service-addresses.ts";
import type { NodePolicies } from "./policy/node-policies.ts";

export const releasesName = "releases";

export interface NodeParts {
  readonly client: Pick<ControlClient, "state">;
  readonly dataplane: Pick<Dataplane, "view">;
  readonly policies: Pick<NodePolicies, "facts">;
  readonly services: Pick<ServiceAddresses, "byName">;
  readonly held: Pick<ViewCatalog, "links">;
}

export function releaseComponent(use: FabricUse, members: readonly Member[]): ComponentStatus {
  const shortfalls = findShortfalls(use, members);
  const details = { inUse: capabilitiesInUse(use) };
  if (shortfalls.length === 0)
    return { name: releasesName, state: "ok", summary: countVersions(members), details };
  const summary = `${shortfalls.map(describeShortfall).join("; ")}; upgrade, or remove what uses the feature`;
  return { name: releasesName, state: "degraded", summary, details };
}

/** An agent knows the releases of all nodes, but only that of its own server. */
export function nodeReleaseComponent(parts: NodeParts): ComponentStatus {
  const { welcome } = parts.client.state;
  const members = membersOf(parts.dataplane.view.nodes.values());
  if (welcome) members.unshift({ ...welcome, role: "server", name: welcome.server });
  const component = releaseComponent(useOf(parts), members);
  const withheld = welcome ? withheldBy(welcome).map((each) => featureOf(each).title) : [];
  if (!welcome || withheld.length === 0) return component;
  const summary = `server ${welcome.server} (${welcome.version}) lacks ${withheld.join(" and ")}, so this node keeps its last settings; upgrade the server`;
  return { ...component, state: "degraded", summary };
}

function useOf({ dataplane, policies, services, held }: NodeParts): FabricUse {
  const { networks, nodes, peers } = dataplane.view;
  return {
    networks: [...networks.values()],
    nodes: [...nodes.values()],
    policies: policies.facts().policies,
    hasBgpPeers: peers.length > 0,
    hasServiceAddresses: services.byName.size > 0,
    hasLinks: held.links().length > 0,
  };
}

function countVersions(members: readonly Member[]): string {
  const groups = Map.groupBy(members, ({ role, version }) => `${role} ${version}`).values();
  const counts = groups.map((group) => {
    const [{ role, version }] = group as [Member];
    const release = version === unknownVersion ? "unknown version" : version;
    return `${group.length} ${role}${group.length === 1 ? "" : "s"} of ${release}`;
  });
  return [...counts].join(", ") || "no node is known yet";
}

/** The row `releases` of `heddle status`: which versions run, and who lacks a feature that the fabric uses. */
import type { ComponentStatus } from "../api/index.ts";
import {
  capabilitiesInUse,
  describeShortfall,
  type FabricUse,
  featureOf,
  findShortfalls,
  type Member,
  membersOf,
  type ServerWelcome,
  unknownVersion,
  withheldBy,
} from "../control/index.ts";
import type { FabricView } from "./node/fabric-view.ts";

export const releasesName = "releases";

export interface NodeFacts
  extends Pick<FabricUse, "hasPolicies" | "hasNodePeers" | "hasServiceAddresses" | "hasLinks"> {
  readonly view: FabricView;
  /** From the server that the agent last joined. */
  readonly welcome: ServerWelcome | undefined;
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
export function nodeReleaseComponent({ view, welcome, ...facts }: NodeFacts): ComponentStatus {
  const members = membersOf(view.nodes.values());
  if (welcome) members.unshift({ ...welcome, role: "server", name: welcome.server });
  const use = { ...facts, ...useOfView(view) };
  const component = releaseComponent(use, members);
  const withheld = welcome ? withheldBy(welcome).map((each) => featureOf(each).title) : [];
  if (!welcome || withheld.length === 0) return component;
  const summary = `server ${welcome.server} (${welcome.version}) lacks ${withheld.join(" and ")}, so this node keeps its last settings; upgrade the server`;
  return { ...component, state: "degraded", summary };
}

function useOfView({ networks, nodes, peers }: FabricView): FabricUse {
  return { networks: [...networks.values()], nodes: [...nodes.values()], hasBgpPeers: peers.length > 0 };
}

function countVersions(members: readonly Member[]): string {
  const groups = Map.groupBy(members, ({ role, version }) =>
    version === unknownVersion ? `${role}s of unknown version` : `${role}s of ${version}`,
  );
  return [...groups].map(([group, { length }]) => `${length} ${group}`).join(", ") || "no node is known yet";
}

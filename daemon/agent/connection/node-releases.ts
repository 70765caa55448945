/** The row `releases` of an agent's status. */
import type { ComponentStatus } from "../../../api/index.ts";
import {
  type ControlClient,
  type FabricUse,
  featureOf,
  membersOf,
  withheldBy,
} from "../../../control/index.ts";
import { releaseComponent } from "../../process/release-component.ts";
import type { Dataplane } from "../dataplane/dataplane.ts";
import type { ViewCatalog } from "../dns/view-catalog.ts";
import type { NodePolicies } from "../policy/node-policies.ts";
import type { ServiceAddresses } from "../service-addresses/service-addresses.ts";

export interface NodeParts {
  readonly client: Pick<ControlClient, "state">;
  readonly dataplane: Pick<Dataplane, "view">;
  readonly policies: Pick<NodePolicies, "facts">;
  readonly services: Pick<ServiceAddresses, "byName">;
  readonly held: Pick<ViewCatalog, "links">;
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

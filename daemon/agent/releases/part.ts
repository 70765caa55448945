/** The part that reports the row `releases`: the features in use, and the nodes whose release lacks one. */
import type { ComponentStatus } from "../../../api/index.ts";
import {
  type FabricUse,
  featureOf,
  membersOf,
  type ServerWelcome,
  withheldBy,
} from "../../../control/index.ts";
import { releaseComponent } from "../../process/release-component.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { catalogPart } from "../dns/part.ts";
import { policyPart } from "../policy/part.ts";
import { serviceAddressesPart } from "../service-addresses/part.ts";

export const releasesPart = agentPart({
  name: "releases",
  needs: {
    connection: connectionPart,
    dataplane: dataplanePart,
    policies: policyPart,
    services: serviceAddressesPart,
    catalog: catalogPart,
  },
  open: ({ server }, { connection, dataplane, policies, services, catalog }) => ({
    status: () => {
      // A server in the same process knows more, and reports this row itself.
      if (server) return [];
      const { networks, nodes, peers } = dataplane.view;
      const use = {
        networks: [...networks.values()],
        nodes: [...nodes.values()],
        policies: policies.all,
        hasBgpPeers: peers.length > 0,
        hasServiceAddresses: services.byName.size > 0,
        hasLinks: catalog.links().length > 0,
      };
      return [nodeReleaseComponent(use, connection.client.state.welcome)];
    },
  }),
});

/** An agent knows the releases of all nodes, but only that of its own server. */
function nodeReleaseComponent(use: FabricUse, welcome: ServerWelcome | undefined): ComponentStatus {
  const members = membersOf(use.nodes ?? []);
  if (welcome) members.unshift({ ...welcome, role: "server", name: welcome.server });
  const component = releaseComponent(use, members);
  const withheld = welcome ? withheldBy(welcome).map((each) => featureOf(each).title) : [];
  if (!welcome || withheld.length === 0) return component;
  const summary = `server ${welcome.server} (${welcome.version}) lacks ${withheld.join(" and ")}, so this node keeps its last settings; upgrade the server`;
  return { ...component, state: "degraded", summary };
}

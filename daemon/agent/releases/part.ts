/** The part that reports the row `releases`: the features in use, and the nodes whose release lacks one. */
import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import {
  type ControlState,
  type FabricUse,
  featureOf,
  type Member,
  membersOf,
  withheldBy,
} from "../../../control/index.ts";
import { hasPublicAddress } from "../../../registry/index.ts";
import { releaseComponent, releasesName } from "../../process/release-component.ts";
import { readReport, serverReportShape } from "../../process/status/shares.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { catalogPart } from "../dns/part.ts";

export const releasesPart = agentPart({
  name: "releases",
  needs: {
    connection: connectionPart,
    dataplane: dataplanePart,
    catalog: catalogPart,
  },
  open({ startServer, parts }, { connection, dataplane, catalog }) {
    const shares = parts.earlier("featuresInUse");
    return {
      status: (reason) => {
        // A server in the same process knows more, and reports this row itself.
        if (startServer || reason === "report") return [];
        const { networks, nodes, peers, tenants, encryption } = dataplane.view;
        const ofFeatures: FabricUse = Object.assign({}, ...shares.map((share) => share()));
        const use = {
          ...ofFeatures,
          networks: [...networks.values()],
          nodes: [...nodes.values()],
          bgpPeers: peers,
          hasLinks: catalog.links().length > 0,
          hasTenants: tenants.size > 0,
          tenants: [...tenants.keys()],
          encryptsPublicPaths:
            encryption === "on" && nodes.values().some(({ fabric }) => hasPublicAddress(fabric)),
        };
        return [nodeReleaseComponent(use, connection.client.state)];
      },
    };
  },
});

/** Returns the servers with their releases. A server of release 0.3.0 or earlier names no other servers. */
export function reportedServers({ welcome, serverReport }: ControlState): Member[] {
  const own = welcome ? [{ ...welcome, name: welcome.server }] : [];
  const reported = readReport(serverReportShape, serverReport)?.servers ?? [];
  return (reported.length > 0 ? reported : own).map((server) => ({ ...server, role: "server" }));
}

function nodeReleaseComponent(use: FabricUse, state: ControlState): ComponentStatus {
  const { welcome } = state;
  const members = [...reportedServers(state), ...membersOf(use.nodes ?? [])];
  const component = releaseComponent(use, members);
  const withheld = welcome ? withheldBy(welcome).map((each) => featureOf(each).title) : [];
  if (!welcome || withheld.length === 0) return component;
  const summary = `server ${welcome.server} (${welcome.version}) lacks ${withheld.join(" and ")}, so this node keeps its last settings`;
  const problem: Problem = { code: "release-lacks-feature", summary, fix: "upgrade the server" };
  return statusRow(releasesName, [problem], { details: component.details });
}

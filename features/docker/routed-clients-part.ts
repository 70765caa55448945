/**
 * The part that follows Docker in what routed clients reach (overlay/nft/routed-clients.ts). It adds the openings of Docker's
 * options, and reports the networks of an earlier release, which stay open.
 */
import { problemRows } from "../../api/index.ts";
import { cidrContains } from "../../base/addr/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import { agentPart, dataplanePart, followsDocker } from "../../daemon/agent/index.ts";
import { shellLine } from "../../host/index.ts";
import { type NetworkRecord, routedClientsOf } from "../../ipam/index.ts";
import { dockerDriverPart } from "./part.ts";
import { routedOpenings, watchDirectRouting } from "./routed-openings.ts";

export const routedClientsPart = agentPart({
  name: "routed clients",
  needs: { dataplane: dataplanePart, driver: dockerDriverPart },
  open(_context, { dataplane, driver: { records } }) {
    const allowsDirectRouting = watchDirectRouting();
    const hasContainers = ({ pools }: NetworkRecord) =>
      dataplane.endpoints
        .links()
        .some(({ addresses }) => addresses.some((ip) => pools.some(({ cidr }) => cidrContains(cidr, ip))));
    return {
      desired(state) {
        const openings = routedOpenings({
          networks: state.networks,
          dockerNetworks: records.networks.list(),
          endpoints: records.endpoints.list(),
          allowsDirectRouting,
        });
        return openings.length > 0 ? { ...state, routedOpenings: openings } : state;
      },
      status() {
        if (!dataplane.reconciler.dockerClosesBridges) return [];
        const open = [...dataplane.view.networks.values()].filter(
          (network) =>
            routedClientsOf(network) === "unset" && followsDocker(network) && hasContainers(network),
        );
        return problemRows("routed clients", open.map(openProblem));
      },
    };
  },
});

function openProblem({ name }: NetworkRecord): Problem {
  const update = (setting: string) =>
    shellLine([["heddle", "network", "update", name, "--routed-clients", setting]]);
  return {
    code: "network-open-to-routed-clients",
    summary: `Docker closes its own bridges to other machines, but network "${name}" is from an earlier release, so only the firewall protects its unpublished ports`,
    fix: `close it with \`${update("auto")}\`, or keep it as it is with \`${update("firewall")}\``,
  };
}

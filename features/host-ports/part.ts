/**
 * The part that gives each host port one owner. The packet filter publishes the ports of containers before any socket gets the
 * packet. This part refuses a port at which a program listens, holds the published ones against later programs, and reports
 * the conflicts that remain. The holding socket does not listen, so a client that the filter does not serve tries its next address.
 */

import type { TenantHooks } from "../../daemon/agent/index.ts";
import {
  agentPart,
  connectionPart,
  dataplanePart,
  nodePart,
  underlayPart,
} from "../../daemon/agent/index.ts";
import { registrarPart } from "../docker/part.ts";
import type { NodePorts } from "./node-ports.ts";

export const hostPortsPart = agentPart({
  name: "host-ports",
  needs: {
    dataplane: dataplanePart,
    docker: registrarPart,
    connection: connectionPart,
    node: nodePart,
    underlay: underlayPart,
  },
  open({ parts, options, teardown }, { dataplane, docker, connection, node, underlay }) {
    const { endpoints } = dataplane;
    const machine = () => ({
      options,
      self: { name: node.name, underlay: underlay.addresses },
      servers: connection.fabricServers(),
      bgpPeers: dataplane.view.peers,
    });
    let opened: Promise<NodePorts> | undefined;
    let ports: NodePorts | undefined;
    let isServing = false;
    const open = () => {
      opened ??= import("./node-ports.ts").then(async ({ NodePorts }) => {
        ports = await NodePorts.open(dataplane, machine);
        return ports;
      });
      return opened;
    };
    const dockerPorts = () => parts.hooks.flatMap((part) => part.published?.() ?? []);
    const hold = () => {
      if (isServing) ports?.hold(dockerPorts());
    };
    const stopFollowing = endpoints.onChange(hold);
    teardown.add("host ports", () => {
      isServing = false;
      stopFollowing();
      ports?.close();
    });
    let conflicts: TenantHooks["tenantProblems"];
    return {
      tenantProblems: (owners) => conflicts?.(owners) ?? [],
      async reservedPorts(claimant, requested) {
        // A predecessor's ports must be free, also if no pass has followed its end yet.
        hold();
        return (await open()).reserved(claimant, requested);
      },
      async serve() {
        if (endpoints.published().length + dockerPorts().length > 0) await open();
        isServing = true;
        hold();
      },
      applied: hold,
      async status() {
        const ofDocker = dockerPorts();
        const ofOthers = endpoints.published();
        if (ofDocker.length + ofOthers.length === 0) {
          conflicts = undefined;
          return [];
        }
        const { portConflictRows, tenantPortConflicts } = await import("./port-conflicts.ts");
        const { listeners } = await open();
        const facts = {
          ofDocker,
          ofOthers,
          endpoints: endpoints.list(),
          containers: docker.running(),
          listeners: await listeners.at([...ofDocker, ...ofOthers]),
        };
        const rows = portConflictRows(facts);
        conflicts = rows[0] && ((owners) => tenantPortConflicts(owners, facts));
        return rows;
      },
    };
  },
});

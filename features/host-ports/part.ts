/**
 * The part that keeps containers from publishing the ports of Heddle's own listeners, and reports a host port with two owners.
 * The packet filter publishes the ports of containers, so nothing keeps Docker's bridge driver or a program from taking one
 * later. See docs/internals/decisions/runtimes.md#published-ports.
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
import type { HostListeners } from "./host-listeners.ts";

export const hostPortsPart = agentPart({
  name: "host-ports",
  needs: {
    dataplane: dataplanePart,
    docker: registrarPart,
    connection: connectionPart,
    node: nodePart,
    underlay: underlayPart,
  },
  open({ parts, options }, { dataplane, docker, connection, node, underlay }) {
    const { endpoints } = dataplane;
    let listeners: HostListeners | undefined;
    let conflicts: TenantHooks["tenantProblems"];
    return {
      tenantProblems: (owners) => conflicts?.(owners) ?? [],
      reservedPorts: async ({ network }, ports) =>
        (await import("./own-listeners.ts")).ownListeners(
          {
            options,
            self: { name: node.name, underlay: underlay.addresses },
            servers: connection.fabricServers(),
            bgpPeers: dataplane.view.peers,
          },
          ports,
          dataplane.view.tenancy.ofNetwork(network) !== undefined,
        ),
      async status() {
        const ofDocker = parts.hooks.flatMap((part) => part.published?.() ?? []);
        const ofOthers = endpoints.published();
        if (ofDocker.length + ofOthers.length === 0) {
          conflicts = undefined;
          return [];
        }
        const { portConflictRows, tenantPortConflicts } = await import("./port-conflicts.ts");
        listeners ??= new (await import("./host-listeners.ts")).HostListeners();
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

/** The part that probes the paths to other nodes, and adds the rules that answer their probes to the desired state. */
import type { ComponentStatus } from "../../../api/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import type { Kernel, SynSocket } from "../../../kernel/index.ts";
import { answerLogGroup, UnderlayMtu } from "../../../overlay/index.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { containerMtu } from "../dataplane/node-endpoints.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { nodePart } from "../node/part.ts";
import { wireguardPart } from "../wireguard/part.ts";
import { AbsentNodes } from "./absent-nodes.ts";
import { PathWatch } from "./path-watch.ts";
import { pathsMetrics } from "./paths-component.ts";

export const pathsPart = agentPart({
  name: "paths",
  needs: { node: nodePart, connection: connectionPart, dataplane: dataplanePart, wireguard: wireguardPart },
  open({ kernel, clock, log, teardown }, { node, connection, dataplane, wireguard }) {
    const { socket, problem } = openSocket(kernel);
    const pathProbes = { node: node.name, readsAnswers: socket !== undefined };
    const absent = new AbsentNodes(connection.client, clock);
    const linkMtu = new UnderlayMtu(kernel);
    let isInMaintenance = false;
    const watch =
      socket &&
      new PathWatch({
        node: node.name,
        socket,
        traffic: kernel.traffic,
        clock,
        log,
        mesh: () => wireguard.paths,
        isUnassigned: (ip) => dataplane.reconciler.isUnassigned(ip).catch(() => false),
        excuse: (path) =>
          path.backend === "bgp" && isInMaintenance
            ? "this node is in maintenance and withdraws its blocks"
            : absent.excuse(path),
        async describe(state) {
          const underlayMtu = await linkMtu.read(state.self);
          const mtus = [...dataplane.view.networks].map(
            ([name, network]) =>
              [name, containerMtu(underlayMtu, state.self, network, wireguard.spansNetworks)] as const,
          );
          return {
            ...state,
            proven: dataplane.reconciler.provenPaths,
            underlayMtu,
            containerMtus: new Map(mtus),
          };
        },
      });
    teardown.add("paths", async () => {
      await watch?.close();
      absent.close();
      socket?.close();
    });
    return {
      desired(state, { isDraining }) {
        isInMaintenance = isDraining;
        return { ...state, pathProbes };
      },
      applied: (state) => watch?.applied(state),
      status: () => watch?.components() ?? (problem && dataplane.view.prefixes.size > 1 ? [problem] : []),
      metrics: () => watch?.metrics() ?? pathsMetrics([], 0),
    };
  },
});

/** A node that cannot read answers still answers the probes of others. */
function openSocket(kernel: Kernel): { socket?: SynSocket | undefined; problem?: ComponentStatus } {
  try {
    return { socket: kernel.openSynSocket?.(answerLogGroup) };
  } catch (error) {
    if (!isFabricError(error)) throw error;
    const summary = `paths are not probed: ${error.message}; run \`modprobe nfnetlink_log\` or free that group, and restart the agent`;
    return { problem: { name: "paths", state: "degraded", summary } };
  }
}

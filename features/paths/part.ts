/**
 * The part that probes the paths to other nodes and the containers' way through this host, and adds the rules for both
 * to the desired state.
 */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import { type Cidr, cidrFamily, type Ip } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import {
  agentPart,
  connectionPart,
  containerMtu,
  dataplanePart,
  type FabricView,
  nodePart,
} from "../../daemon/agent/index.ts";
import type { Kernel, SynSocket } from "../../kernel/index.ts";
import { answerLogGroup, UnderlayMtu } from "../../overlay/index.ts";
import { wireguardPart } from "../wireguard/part.ts";
import { AbsentNodes } from "./absent-nodes.ts";
import type { MonitoredPath } from "./monitor/index.ts";
import { PathWatch } from "./path-watch.ts";
import { pathsMetrics } from "./paths-component.ts";
import { ProbeWatch } from "./probe-watch.ts";

export const pathsPart = agentPart({
  name: "paths",
  needs: { node: nodePart, connection: connectionPart, dataplane: dataplanePart, wireguard: wireguardPart },
  open({ kernel, clock, log, teardown }, { node, connection, dataplane, wireguard }) {
    const { socket, problem } = openSocket(kernel);
    const pathProbes = { node: node.name, readsAnswers: socket !== undefined };
    const absent = new AbsentNodes(connection.client, clock);
    const linkMtu = new UnderlayMtu(kernel);
    let isInMaintenance = false;
    const probes: ProbeWatch | undefined =
      socket &&
      new ProbeWatch({
        node: node.name,
        kernel,
        socket,
        clock,
        log,
        hasTable: () =>
          !dataplane.reconciler.status.problems.some(({ what }) => what.startsWith("nft table")),
        paths: () => watch?.answering() ?? [],
        isIdle: () => watch?.isIdle ?? true,
      });
    const watch =
      socket &&
      new PathWatch({
        node: node.name,
        socket,
        traffic: kernel.traffic,
        neighbours: kernel,
        budget: dataplane.reconciler.probeBudget,
        clock,
        log,
        mesh: (name) => wireguard.pathTo(name),
        isUnassigned: (ip) => dataplane.reconciler.isUnassigned(ip).catch(() => false),
        suppression(path) {
          if (probes?.disturbsPaths)
            return "rules on this host interfere with the containers' packets; see the row `host`";
          return path.backend === "bgp" && isInMaintenance
            ? "this node is in maintenance and withdraws its blocks"
            : absent.suppression(path);
        },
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
    if (watch)
      dataplane.reconciler.demand.follow({
        isWanted: (name) => watch.isWanted(name),
        isDown: (name) => absent.isDown(name),
      });
    teardown.add("paths", async () => {
      await probes?.close();
      await watch?.close();
      absent.close();
      socket?.close();
    });
    return {
      ...(probes && { hostProbes: probes }),
      hostUses: () => ({
        directPools: directPools(watch?.answering() ?? [], dataplane.view.networks),
        directEnds: directEnds(watch?.answering() ?? []),
      }),
      desired(state, { isDraining }) {
        isInMaintenance = isDraining;
        return { ...state, pathProbes };
      },
      applied(state, isRulesetReplaced) {
        watch?.applied(state);
        probes?.applied(state, isRulesetReplaced);
      },
      status: () =>
        watch?.components({
          isHostAtFault: probes?.disturbsPaths,
          lacksServer: !connection.client.state.connected,
        }) ?? (problem && dataplane.view.prefixes.size > 1 ? [problem] : []),
      metrics: () => watch?.metrics() ?? pathsMetrics([], 0),
    };
  },
});

/** Returns the ends of one path without a tunnel per network and family. */
function directEnds(paths: Iterable<MonitoredPath>): { readonly from: Ip; readonly to: Ip }[] {
  const bySource = new Map<Ip, Ip>();
  for (const { backend, ends } of paths)
    if ((backend === "direct" || backend === "bgp") && ends?.destinations[0])
      bySource.set(ends.source, ends.destinations[0]);
  return [...bySource].map(([from, to]) => ({ from, to }));
}

/** Returns the pools whose packets arrive from other nodes without a tunnel. */
function directPools(paths: Iterable<MonitoredPath>, networks: FabricView["networks"]): Cidr[] {
  const used = new Set<string>();
  for (const { backend, ends, family } of paths)
    if (backend === "direct" || backend === "bgp") used.add(`${ends?.network} ${family}`);
  return [...networks].flatMap(([name, { pools }]) =>
    pools.map(({ cidr }) => cidr).filter((cidr) => used.has(`${name} ${cidrFamily(cidr)}`)),
  );
}

/** A node that cannot read answers still answers the probes of others. */
function openSocket(kernel: Kernel): { socket?: SynSocket | undefined; problem?: ComponentStatus } {
  try {
    return { socket: kernel.openSynSocket?.(answerLogGroup) };
  } catch (error) {
    if (!isFabricError(error)) throw error;
    const facts = { error: error.message, group: answerLogGroup };
    return { problem: statusRow("paths", [{ code: "paths-unprobed", facts }]) };
  }
}

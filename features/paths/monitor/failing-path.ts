/** Describes a failing path with its fix. Pure. */
import type { Family } from "../../../base/addr/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import { mtuMin } from "../../../overlay/index.ts";
import type { MonitoredPath } from "./monitored-paths.ts";
import type { PathFault } from "./path-check.ts";
import type { PathObservation } from "./path-monitor.ts";

export interface FailingPath extends PathFault {
  readonly node: string;
  readonly backend: MonitoredPath["backend"];
  readonly family: Family;
  /** Absent for a WireGuard path that no container uses. */
  readonly network?: string;
  readonly summary: string;
  readonly fix: string;
  /** This node has found the likely cause on its own host. */
  readonly isCauseLocal?: true;
}

const titles = {
  vxlan: "the VXLAN path",
  bridge: "the VXLAN path",
  direct: "the direct path",
  bgp: "the BGP path",
  wireguard: "the WireGuard path",
} as const;

export function failingPath({
  path,
  fault,
  hasRoute,
  pinned,
}: PathObservation & { state: "failing" }): FailingPath {
  const { remote, backend, family, ends, fullBytes } = path;
  const subject = `${titles[backend]} to node ${remote.name}`;
  const [summary, fix] =
    fault.lossPercent !== undefined
      ? [`${subject} loses about ${fault.lossPercent}% of its packets or their answers`, lossFix(path)]
      : fault.sizeBytes === undefined
        ? [
            `${subject} is silent${hasRoute ? "" : `: no route to its addresses in network ${ends?.network}`}`,
            silentFix(path, hasRoute),
          ]
        : [
            `${subject} drops packets above ${fault.sizeBytes} bytes, and containers send ${fullBytes}`,
            sizeFix(path, fault.sizeBytes),
          ];
  return {
    node: remote.name,
    backend,
    family,
    ...(ends && { network: ends.network }),
    ...fault,
    summary,
    fix,
    ...(pinned && {
      summary: `${summary}, probably because a permanent neighbour entry ties ${pinned.ip} to MAC ${pinned.mac}`,
      fix: `run \`ip neigh del ${pinned.ip} dev ${shellWord(pinned.link)}\` on this node, unless node ${remote.name} has that MAC; in that case, check the firewalls between the nodes`,
      isCauseLocal: true,
    }),
  };
}

function silentFix({ remote, backend, ends }: MonitoredPath, hasRoute: boolean): string {
  if (backend === "bgp")
    return `run \`heddle bgp status\` on both nodes, and check that the routers pass on the routes of network ${ends?.network}`;
  if (!hasRoute) return "see the row `overlay` of `heddle status` on this node";
  if (backend === "wireguard") return wireguardFix(remote);
  if (backend === "direct")
    return `let packets with addresses of network ${ends?.network} pass between the two nodes, or use the backend vxlan`;
  return `let UDP ${remote.vxlanPort} pass in both directions between this node and ${remote.underlay[0]}; \`heddle doctor\` checks each host's firewall`;
}

function wireguardFix({ tunnel, vxlanPort }: MonitoredPath["remote"]): string {
  const fix = tunnel?.ports
    ? `open ${tunnel.ports}, or start a node that both reach with --public-address and --relay`
    : "check that both nodes reach each other's WireGuard port, or that of a node with --public-address and --relay";
  return tunnel?.avoidsVxlan && !tunnel.isVxlanClosed
    ? `${fix}; within one private network, UDP port ${vxlanPort} is enough`
    : fix;
}

function lossFix({ remote }: MonitoredPath): string {
  return `check the links, queues and rate limits between this node and ${remote.underlay[0]}; \`ip -s link\` on both nodes counts errors and drops`;
}

function sizeFix({ backend, fullBytes, overheadBytes }: MonitoredPath, sizeBytes: number): string {
  const needed = fullBytes + overheadBytes;
  if (backend === "wireguard")
    return `let UDP packets of ${needed} bytes, or fragments, pass between the two nodes`;
  // No container has a smaller MTU, so the nodes must split its largest packets.
  const fragments = sizeBytes < mtuMin && overheadBytes > 0 ? " and let fragments pass" : "";
  return `raise the MTU between the two nodes to ${needed}, or lower it to ${sizeBytes + overheadBytes} on their underlay interfaces${fragments}`;
}

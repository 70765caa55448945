/** Paths between nodes. */
import { count, shellWord, someOf } from "../../text/index.ts";
import type { Advice, ProblemDeclarations } from "../declaration.ts";
import type { Counted, Flags, Listed, Maybe, Named } from "../wording.ts";
import { byKind, losesPackets } from "../wording.ts";

/** `first` has the words of one witness, which may run another release. */
type Witnesses = Named<"node"> & Listed<"others"> & { readonly first: Advice & Named<"from" | "cause"> };

const titles = {
  vxlan: "the VXLAN path",
  bridge: "the VXLAN path",
  direct: "the direct path",
  bgp: "the BGP path",
  wireguard: "the WireGuard path",
} as const;

interface Path extends Counted<"fullBytes" | "overheadBytes"> {
  readonly backend: keyof typeof titles;
  readonly ends?: Named<"network"> | undefined;
  readonly remote: Named<"name"> &
    Listed<"underlay"> & {
      readonly vxlanPort?: number | undefined;
      readonly tunnel?: (Maybe<"ports"> & Flags<"avoidsVxlan" | "isVxlanClosed">) | undefined;
    };
}

export interface PathFault
  extends Partial<Counted<"lossPercent" | "sizeBytes">>,
    Flags<"hasRoute" | "mayBeDown"> {
  readonly path: Path;
  readonly pinned: Named<"ip" | "mac" | "link"> | undefined;
  readonly mtuMin: number;
}

const words = byKind({ own: fromThisNode, fabric: betweenNodes });

export const pathProblems = {
  /** All packets, or a share of them, are lost between two nodes. */
  "path-silent": {
    explainedBy: [...losesPackets, "machine-down"],
    effect: "packets between containers are lost",
    words,
  },
  /** Large packets are lost between two nodes. */
  "path-mtu": {
    explainedBy: losesPackets,
    effect: "large packets between containers are lost",
    words,
  },
} satisfies ProblemDeclarations;

function betweenNodes({ node, others, first }: Witnesses): Advice {
  const ends =
    others.length === 1
      ? `${node} and ${others[0]}`
      : `${node} and ${count(others.length, "node")} (${someOf(others)})`;
  return {
    summary: `${first.cause === "silent" ? "packets" : "large packets"} are lost between ${ends}; seen from ${first.from}: ${first.summary}`,
    fix: first.fix.replaceAll("this node", first.from),
  };
}

function fromThisNode({ path, hasRoute, pinned, mtuMin, mayBeDown, ...fault }: PathFault): Advice {
  const { remote, backend, ends, fullBytes } = path;
  const subject = `${titles[backend]} to node ${remote.name}`;
  const [summary, usual] =
    fault.lossPercent !== undefined
      ? [`${subject} loses about ${fault.lossPercent}% of its packets or their answers`, lossFix(path)]
      : fault.sizeBytes === undefined
        ? [
            `${subject} is silent${hasRoute ? "" : `: no route to its addresses in network ${ends?.network}`}`,
            silentFix(path, hasRoute),
          ]
        : [
            `${subject} drops packets above ${fault.sizeBytes} bytes, and containers send ${fullBytes}`,
            sizeFix(path, fault.sizeBytes, mtuMin),
          ];
  const fix = pinned
    ? `run \`ip neigh del ${pinned.ip} dev ${shellWord(pinned.link)}\` on this node, unless node ${remote.name} has that MAC; in that case, check the firewalls between the nodes`
    : usual;
  return {
    summary: pinned
      ? `${summary}, probably because a permanent neighbour entry ties ${pinned.ip} to MAC ${pinned.mac}`
      : summary,
    fix: mayBeDown ? `start ${remote.name} if it is down; if it runs, ${fix}` : fix,
  };
}

function silentFix({ remote, backend, ends }: Path, hasRoute = false): string {
  if (backend === "bgp")
    return `run \`heddle bgp status\` on both nodes, and check that the routers pass on the routes of network ${ends?.network}`;
  if (!hasRoute) return "see the row `overlay` of `heddle status` on this node";
  if (backend === "wireguard") return wireguardFix(remote);
  if (backend === "direct")
    return `let packets with addresses of network ${ends?.network} pass between the two nodes, or use the backend vxlan`;
  return `let UDP ${remote.vxlanPort} pass in both directions between this node and ${remote.underlay[0]}; \`heddle doctor\` checks each host's firewall`;
}

function wireguardFix({ tunnel, vxlanPort }: Path["remote"]): string {
  const fix = tunnel?.ports
    ? `open ${tunnel.ports}, or start a node that both reach with --public-address and --relay`
    : "check that both nodes reach each other's WireGuard port, or that of a node with --public-address and --relay";
  return tunnel?.avoidsVxlan && !tunnel.isVxlanClosed
    ? `${fix}; within one private network, UDP port ${vxlanPort} is enough`
    : fix;
}

function lossFix({ remote }: Path): string {
  return `check the links, queues and rate limits between this node and ${remote.underlay[0]}; \`ip -s link\` on both nodes counts errors and drops`;
}

function sizeFix({ backend, fullBytes, overheadBytes }: Path, sizeBytes: number, mtuMin: number): string {
  const needed = fullBytes + overheadBytes;
  if (backend === "wireguard")
    return `let UDP packets of ${needed} bytes, or fragments, pass between the two nodes`;
  // No container has a smaller MTU, so the nodes must split its largest packets.
  const fragments = sizeBytes < mtuMin && overheadBytes > 0 ? " and let fragments pass" : "";
  return `raise the MTU between the two nodes to ${needed}, or lower it to ${sizeBytes + overheadBytes} on their underlay interfaces${fragments}`;
}

/** Hops of the path between two nodes: desired entries beside those of Linux, packet sizes and address translation. */
import type { PathEntry, PathWithHistory } from "../../../overlay/index.ts";
import { silentPathFix } from "../../wireguard/status.ts";
import type { PathFacts, SideFacts } from "../facts.ts";
import { failed, type HopKind, type HopVerdict, passed, unchecked, warning } from "../hop.ts";
import { showEnd } from "./ends.ts";

export const pathHop: HopKind = {
  hop: "path",
  judge: ({ own, other, path }) => {
    if (!path || !other) return undefined;
    const { kind, chosen, link, problem } = path;
    if (problem !== undefined) return failed(problem, "see `heddle status`");
    const why = path.probed?.way === kind ? showChoice(path.probed) : "";
    switch (kind) {
      case "container":
        return passed(`${showEnd(other)} is on this node`);
      case "direct":
        return passed(`to node ${other.node} over ${link}, without a tunnel${why}`);
      case "vxlan":
        return passed(`to node ${other.node} through the VXLAN tunnel ${link}${why}`);
      case "wireguard":
        return throughWireguard(other.node, path);
      case "outside": {
        if (other.kind === "container")
          return unchecked("this node has not planned its routes yet", "see `heddle status`");
        if (!chosen) return failed(`this node has no route to ${other.address}`, "add a route");
        const via = chosen.via === undefined ? "" : ` via ${chosen.via}`;
        return passed(`to ${showEnd(other)} over ${chosen.link}${via}, outside of the fabric`);
      }
      case "segment":
        return passed(`to node ${other.node} within the layer-2 segment, through the VXLAN tunnel ${link}`);
      case "bgp":
        return passed(`to node ${other.node} by a BGP route, without a tunnel`);
      case "none":
        if (!path.yielded) return pathless({ own, other });
        return failed(
          `block ${path.yielded.block} of node ${other.node} overlaps ${path.yielded.use}, which takes precedence on this host`,
          "free that range on this host, or give the network another pool; `heddle status` suggests one",
        );
      default:
        return kind satisfies never;
    }
  },
};

function pathless({ own, other }: Pick<SideFacts, "own"> & Required<Pick<SideFacts, "other">>): HopVerdict {
  if (other.node === undefined)
    return failed(`no node has the address ${other.address}`, "look up the current address of the container");
  if (other.node === own.node)
    return failed(
      `no container of this node has the address ${other.address}`,
      "start the container, or look up its current address",
    );
  return failed(`this node has no path to node ${other.node}`, "see `heddle status` on both nodes");
}

export const route: HopKind = {
  hop: "route",
  judge: (facts) => {
    const { path, other } = facts;
    const entry = entryOf(facts, "route");
    if (!path || !other || !entry || entry.state === "failed") return entry;
    if (path.chosen?.link === path.link) return entry;
    const instead = path.chosen ? `over ${path.chosen.link}` : "nowhere";
    return failed(
      `a route or rule of another program sends packets to ${other.address} ${instead}, not over ${path.link}`,
      `find it with \`ip route get ${other.address}\` and delete it`,
    );
  },
};

export const neighbour: HopKind = {
  hop: "neighbour",
  judge: (facts) => {
    const entry = entryOf(facts, "neighbour");
    const nextHop = facts.path?.nextHop;
    if (entry || !nextHop) return entry;
    const { ip, link, mac } = nextHop;
    return mac === undefined
      ? warning(`${ip} does not answer on ${link}`, "check that it runs, and the network between")
      : passed(`${ip} is at ${mac} on ${link}`);
  },
};

export const fdb: HopKind = { hop: "fdb", judge: (facts) => entryOf(facts, "fdb") };

const monitors = {
  route: "ip monitor route",
  neighbour: "ip monitor neigh",
  fdb: "bridge monitor fdb",
} as const;

function entryOf({ path }: SideFacts, kind: PathEntry["kind"]): HopVerdict | undefined {
  const entry = path?.entries.find((each) => each.kind === kind);
  if (!entry) return undefined;
  const [desired = "", kernel] = [entry.desired, entry.kernel].map((text) => text?.replace(/^\w+ /, ""));
  if (kernel === desired) return passed(desired);
  return failed(
    kernel === undefined ? `Linux lacks "${desired}"` : `Linux has "${kernel}" instead of "${desired}"`,
    `the agent restores it; if it is lost again, \`${monitors[kind]}\` shows when another program changes it`,
  );
}

export const mtu: HopKind = {
  hop: "mtu",
  judge: ({ interface: own, path }) => {
    if (!path || own?.mtu === undefined || path.kind === "none") return undefined;
    if (path.kind === "outside" && !path.chosen) return undefined;
    if (path.kind === "container" || own.mtu <= path.mtu)
      return passed(`the links of this node carry packets of ${own.mtu} bytes`);
    if (path.kind === "wireguard")
      return passed(
        `the path carries ${path.mtu} bytes; TCP gets a lower MSS, and larger packets an ICMP error`,
      );
    const tooMuch = own.mtu - path.mtu;
    return failed(
      `${own.ifname} sends packets of up to ${own.mtu} bytes, but the path carries ${path.mtu}`,
      `raise the MTU of this node's uplink by ${tooMuch}, or recreate the container`,
    );
  },
};

export const nat: HopKind = {
  hop: "nat",
  judge: ({ side, own, other, masqueradedAs, published, port, service, routed }) => {
    if (published) return passed(`port ${port} leads to container port ${published.ip}:${published.port}`);
    // The rules of kube-proxy are not read; the probe of the ClusterIP tests them.
    if (side === "receiver" || !other || service?.namespace !== undefined) return undefined;
    if (service) return passed(`the destination ${service.address} becomes ${other.address}`);
    if (routed?.kind === "tunnel") return undefined;
    return passed(
      masqueradedAs === undefined
        ? `no rule of Heddle changes the source ${own.address}`
        : `the source is masqueraded as the node's address ${masqueradedAs}`,
    );
  },
};

/** Describes a path that probes have chosen, with its reason and the previous path. */
function throughWireguard(node: string | undefined, { link, probed }: PathFacts): HopVerdict {
  const tunnel = `to node ${node} through the WireGuard tunnel ${link}`;
  const choice = probed?.wireguard;
  if (!choice) return passed(tunnel);
  if (choice.way === "silent") return warning(`${tunnel}${showChoice(choice)}`, silentPathFix);
  const hop = choice.relay === undefined ? `at ${choice.endpoint}` : `by relay ${choice.relay}`;
  return passed(`${tunnel} ${hop}${showChoice(choice)}`);
}

function showChoice({ reason, sinceMs, history: [previous] }: PathWithHistory): string {
  const before = previous ? `, before: ${[previous.way, previous.relay ?? []].flat().join(" ")}` : "";
  return `: ${reason} (since ${new Date(sinceMs).toISOString()}${before})`;
}

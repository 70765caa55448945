/** Hops that packets were sent to, and the packet filters that may drop them. */
import type { ProbeResult } from "../../../kernel/index.ts";
import { failed, type HopKind, passed, probeHop, unchecked, warning } from "../hop.ts";

export const connections: HopKind = {
  hop: "connections",
  judge: ({ refusedNetwork }) => refusedNetwork && failed(refusedNetwork.summary, refusedNetwork.fix),
};

export const conntrack: HopKind = {
  hop: "conntrack",
  judge: ({ fullTable }) => fullTable && failed(fullTable.summary, fullTable.fix),
};

export const firewall: HopKind = {
  hop: "firewall",
  judge: ({ firewalls: [first], unreadFilters = [] }) => {
    if (first)
      return warning(
        `chain ${first.chain} of table ${first.table} drops these packets`,
        `change its rules, or run \`${first.command}\``,
      );
    if (unreadFilters.length === 0) return undefined;
    return unchecked(
      `the agent could not list ${unreadFilters.join(" and ")}`,
      "read the rules on that node",
    );
  },
};

export const underlay: HopKind = {
  hop: "underlay",
  judge: ({ live, other }) => {
    if (!live?.underlay) return undefined;
    const { to, result } = live.underlay;
    return result.kind === "reply"
      ? passed(`node ${other?.node} answers at ${to}`)
      : warning(
          `node ${other?.node} does not answer at ${to}${reasonOf(result)}`,
          "check that the node runs, and the network and firewalls between the nodes",
        );
  },
};

export const container: HopKind = {
  hop: "container",
  judge: ({ localEcho, own }) => {
    if (!localEcho) return undefined;
    return localEcho.kind === "reply"
      ? passed(`${own.container} answers its own node`)
      : warning(
          `${own.container} does not answer its own node${reasonOf(localEcho)}`,
          "look at the routes and packet filters inside the container, and at `tc -s qdisc` on its node",
        );
  },
};

export const answer: HopKind = {
  hop: probeHop,
  judge: ({ live, own, other, isProbeForbidden, interface: facts }) => {
    if (facts?.peer)
      return unchecked("only the peer itself can send its packets", "connect from that machine");
    if (isProbeForbidden)
      return unchecked(
        `${other?.address} is neither a container nor another node, so no packet was sent`,
        `run the trace on node ${own.node}, as root or with a token that has agent = "write"`,
      );
    if (!live || !other) return undefined;
    const { result, port, echo, timeoutMs, from } = live;
    const by = from === "node" ? ", sent by the node itself" : "";
    const target = port === undefined ? other.address : `TCP port ${port} of ${other.address}`;
    switch (result.kind) {
      case "reply":
        if (from === "node" && own.kind === "container")
          return unchecked(
            `the container's network namespace is not visible; ${target} answers the node`,
            "let the agent see the namespaces of containers",
          );
        return passed(`${target} answers after ${result.tookMs.toFixed(1)} ms${by}`);
      case "refused":
        return failed(
          `${target} refuses connections`,
          "start the program that should listen there, on all addresses and not only on 127.0.0.1",
        );
      case "error":
        return failed(`${target} is unreachable${reasonOf(result)}`, follow(other.address));
      case "silence":
        return echo?.kind === "reply"
          ? failed(
              `${target} is silent for ${timeoutMs} ms, but a ping is answered`,
              `find the packet filter that drops port ${port}, on either node or inside the container`,
            )
          : failed(`${target} is silent for ${timeoutMs} ms`, follow(other.address));
      default:
        return result satisfies never;
    }
  },
};

const sizeFix =
  "raise the MTU of the links and switches between the nodes, or create the network with a smaller --mtu";

export const size: HopKind = {
  hop: "size",
  judge: ({ live, own }) => {
    if (!live) return undefined;
    const { long, longUnderlay, result, from } = live;
    // The node's own packets may take another path, for example beside an encrypted tunnel.
    if (long?.result.kind === "reply" && from === "node" && own.kind === "container")
      return unchecked(
        `the container's network namespace is not visible; ${long.bytes} bytes arrive from the node`,
        "try a large transfer",
      );
    if (long)
      return long.result.kind === "reply"
        ? passed(`a packet of ${long.bytes} bytes arrives, too`)
        : failed(
            `packets of ${long.bytes} bytes do not arrive, but small ones do${reasonOf(long.result)}`,
            sizeFix,
          );
    if (result.kind !== "reply") return undefined;
    if (longUnderlay && longUnderlay.result.kind !== "reply")
      return failed(
        `packets of ${longUnderlay.bytes} bytes do not pass between the nodes, but small ones do${reasonOf(longUnderlay.result)}`,
        sizeFix,
      );
    if (own.kind !== "container" || live.echo?.kind === "reply" || live.port === undefined)
      return unchecked(
        "large packets are sent only from containers that Heddle attached",
        "trace from such a container",
      );
    const between = longUnderlay ? `; ${longUnderlay.bytes} bytes pass between the nodes` : "";
    return unchecked(`pings get no answer, so no large packet was sent${between}`, "try a large transfer");
  },
};

function follow(address: string): string {
  return `watch \`tcpdump -ni any host ${address}\` on both nodes to see where packets end`;
}

function reasonOf(result: ProbeResult): string {
  return result.kind === "error" ? `: ${result.reason}` : "";
}

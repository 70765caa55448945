/** Nodes, their sessions and their kernels. */

import { ago, count, formatAge, shellLine, shellWord } from "../../text/index.ts";
import type { ProblemDeclarations } from "../declaration.ts";
import type { Counted, Flags, Listed, Named } from "../wording.ts";
import { byKind, nodesNamed, ofFault } from "../wording.ts";

export interface Clocks {
  /** The machines whose clocks are ahead of the server's; by default this host. */
  readonly others?: { readonly role: "node" | "server"; readonly names: readonly string[] };
  readonly server: string;
  readonly aheadMs: number;
  readonly wrong: "node" | "server" | undefined;
}

export const nodeProblems = {
  /** The agent of a node reaches no server. */
  "node-down": {
    explainedBy: ["machine-down"],
    effect: "the agent is down, so DNS leaves out the tenant's services there",
    words: ({ name, address, isRevoked }: Named<"name" | "address"> & Flags<"isRevoked">) =>
      isRevoked
        ? {
            summary: `node ${name} (${address}) is revoked, and is still in the catalog`,
            fix: `run \`heddle node forget ${shellWord(name)}\`, or admit it again with a token from \`heddle token create --node ${shellWord(name)}\``,
          }
        : {
            summary: `node ${name} (${address}) is down: its agent reaches no server, so DNS leaves out its services`,
            fix: `start its host or agent, or run \`heddle status\` there; if it is gone, run \`heddle node forget ${shellWord(name)}\``,
          },
  },
  /** The agent of a node is connected, but its first report is overdue. */
  "node-silent": {
    effect: "the agent is connected, but has not reported yet",
    words: (node: Named<"name" | "address">) => ({
      summary: `node ${node.name} (${node.address}) is connected, but has not reported yet; its agent may still be starting`,
      fix: "if this lasts, run `heddle status` there and read the agent's log",
    }),
  },
  /** This agent has no session with a server. */
  "not-connected": {
    explainedBy: ["clock-differs"],
    words: byKind({
      refused: ofFault("not connected: ", "run `heddle status` and `heddle doctor` there"),
      own: ofFault(
        ({ lastContactMs }: { lastContactMs: number | undefined }) =>
          `not connected (${lastContactMs === undefined ? "never heard" : `last contact ${ago(lastContactMs)}`}): `,
        "see `heddle status --fabric`",
      ),
      noServer: ({ name, servers }: Named<"name"> & Listed<"servers">) => ({
        summary: `node ${name} reaches no server (${servers.join(", ")}), so its names and routes get no updates`,
        fix: "start a server, or repair the network to it; `heddle status --fabric` on a server's host shows the servers' view",
      }),
    }),
  },
  /** This agent's server has lost its store. */
  "server-without-store": (facts: {
    server: string | undefined;
    address: string;
    storeSilentMs: number;
  }) => ({
    summary: `connected to ${facts.server} at ${facts.address}, which lost its store ${ago(facts.storeSilentMs)}`,
    fix: "run `heddle server ls` on that server",
  }),
  /** The clocks of a node and its server differ, or those of two servers. */
  "clock-differs": {
    isForDoctor: true,
    words: byKind({
      certificate: ({ isEarly, wrong }: Flags<"isEarly"> & Pick<Clocks, "wrong">) => {
        const own = `the clock of this host is ${isEarly ? "behind" : "ahead"}`;
        const theirs = `the server's clock is ${isEarly ? "ahead" : "behind"}`;
        const cause = { node: own, server: theirs, either: `${own} or ${theirs}` }[wrong ?? "either"];
        const effect = `the server's certificate counts as ${isEarly ? "not yet valid" : "expired"} here`;
        return {
          summary: `${cause}, so ${effect}`,
          fix: clockFix(wrong && (wrong === "node" ? "this host" : "the server's host")),
        };
      },
      measured: ({ others, server: name, aheadMs, wrong }: Clocks) => {
        const node = others ? nodesNamed(others.names, others.role) : "this host";
        const server = `server ${name}`;
        const [first, second] = wrong === "server" ? [server, node] : [node, server];
        const isAhead = aheadMs > 0 !== (wrong === "server");
        const gap = `${formatAge(Math.abs(aheadMs))} ${isAhead ? "ahead of" : "behind"}`;
        return {
          summary: `the clock of ${first} is ${gap} that of ${second}, so certificates and tokens may be refused`,
          fix: clockFix(wrong && first),
        };
      },
    }),
  },
  /** The host has no address at which other nodes reach it. */
  "address-missing": {
    effect: "other nodes cannot reach the containers",
    words: byKind({
      node: ({ addresses, isFirst }: Listed<"addresses"> & Flags<"isFirst">) => ({
        summary: isFirst
          ? "this host has no address yet; other nodes can reach it once it has one"
          : `this host lost the address ${addresses.join(", ")}; other nodes cannot reach it until it has an address again`,
        fix: "check the host's network configuration",
      }),
      member: ({ address, isFirst }: Named<"address"> & Flags<"isFirst">) => ({
        summary: isFirst ? "this host has no address yet" : `this host lacks its address ${address}`,
        fix: "check its link and DHCP; the server follows the next address by itself",
      }),
      fixed: ({ address, fixedBy }: Named<"address" | "fixedBy">) => ({
        summary: `this host lacks the address ${address}, which --${fixedBy} sets`,
        fix: "give the host that address again, or replace it in the settings and restart Heddle; an address outside of a NAT belongs in --public-address",
      }),
    }),
  },
  /** Another machine has the IPv4 address of a node. */
  "address-taken": {
    isForDoctor: true,
    effect: "containers may lose packets",
    words: ({ mac, address, node }: Named<"mac" | "address" | "node">) => ({
      summary: `another machine, with MAC ${mac}, has taken the address ${address} of node ${node}, so packets to that node are lost on and off`,
      fix: `remove ${address} from the machine with MAC ${mac}, or give node ${node} another address`,
    }),
  },
  /** Half of the node's lease has passed without a renewal. */
  "lease-ending": {
    effect: "containers will soon lose their connections to other nodes",
    words: ({ leftMs }: Counted<"leftMs">) => ({
      summary: `the node lease ends in ${formatAge(leftMs)}, and the containers then lose their connections to other nodes`,
      fix: "restore the connection to a server",
    }),
  },
  /** The node gives out no addresses, because its lease was not renewed in time. */
  "ipam-fenced": {
    effect: "new containers get no address",
    words: ({ why, used, hasContainers }: { why: string; used: number; hasContainers: boolean }) => ({
      summary: `no new addresses (${why}), ${count(used, "address")} in use${hasContainers ? "; its containers reach no other node" : ""}`,
      fix: "see the row `server`",
    }),
  },
  /** The servers do not know some blocks of this node. */
  "blocks-unknown": {
    effect: "other nodes may not reach some containers",
    words: ({ lost, hasLeases }: Listed<"lost"> & { hasLeases: boolean }) => ({
      summary: `the servers do not know the blocks ${lost.join(", ")} of this node`,
      fix: hasLeases
        ? "remove the containers that `heddle ipam show` lists with these addresses"
        : "if this persists, their store or this node's disk was restored from an older copy: run `heddle node forget` for this node",
    }),
  },
  /** The kernel refuses a part of the node's links, routes or rules. */
  "overlay-failing": {
    effect: "the kernel refuses links, routes or rules, so containers may be unreachable",
    words: ofFault(({ total }: Counted<"total">) => `${count(total, "problem")}, first: `),
  },
  /** The connection tracking table is full. */
  "conntrack-full": {
    isForDoctor: true,
    effect: "containers may be refused new connections",
    words: ({ max }: Counted<"max">) => ({
      summary: `the connection tracking table is full (nf_conntrack_max is ${max}), so Linux drops new connections and DNS queries`,
      fix: emptyConntrack(max),
    }),
  },
  /** The table of IPv4 or IPv6 neighbours is full, or nearly full. */
  "neighbours-full": {
    isForDoctor: true,
    effect: "containers may lose packets",
    words: ({ family, max, isFull }: { family: "ipv4" | "ipv6"; max: number; isFull: boolean }) => {
      const name = family === "ipv4" ? "ARP" : "IPv6 neighbour";
      const setting = `net.${family}.neigh.default.gc_thresh`;
      return {
        summary: isFull
          ? `the ${name} table is full (gc_thresh3 is ${max}), so Linux drops packets to further containers and hosts`
          : `the ${name} table is nearly full (gc_thresh3 is ${max}), and Linux will drop packets when it is full`,
        fix: `run \`sysctl -w ${setting}2=${2 * max} ${setting}3=${4 * max}\``,
      };
    },
  },
  /** The host has lost its default route. */
  "default-route-lost": {
    isForDoctor: true,
    effect: "containers cannot reach addresses outside of the fabric",
    words: (facts: Counted<"family"> & Listed<"hop" | "options"> & Flags<"isUsable">) => {
      const { family, hop, options, isUsable } = facts;
      const command = shellLine([["ip", `-${family}`, "route", "replace", "default", ...hop, ...options]]);
      const repair = isUsable
        ? `run \`${command}\`, and check the host's network configuration`
        : "bring the uplink up, and add a default route via its current gateway";
      return {
        summary: `the host has lost its IPv${family} default route${hop.length > 0 ? ` (${shellLine([hop])})` : ""}, so its containers reach nothing outside of the fabric and the host's own networks`,
        fix: `${repair}; if the host is meant to have none, restart the agent`,
      };
    },
  },
  /** A route of another program discards packets to containers. */
  "route-discards": {
    isForDoctor: true,
    effect: "containers may lose packets",
    words: (facts: Named<"type" | "to" | "network" | "node"> & { metric: number | undefined }) => {
      const { type, to, metric, network, node } = facts;
      const command = `ip -${to.includes(":") ? 6 : 4} route del ${type} ${to}${metric === undefined ? "" : ` metric ${metric}`}`;
      return {
        summary: `the route "${type} ${to}" of another program discards packets to containers of network ${network} on node ${node}`,
        fix: `run \`${command}\`, and let the program that added it, such as fail2ban, ignore the pools of the fabric`,
      };
    },
  },
} satisfies ProblemDeclarations;

/** @param machine undefined if it is not known which of two clocks is wrong */
function clockFix(machine: string | undefined): string {
  const how = "for example with `timedatectl set-ntp true` there";
  return machine === undefined
    ? `run \`date -u\` on both machines, and set the wrong clock, ${how}`
    : `set the clock of ${machine}, ${how}`;
}

export function raiseConntrack(max: number): string {
  return `run \`sysctl -w net.netfilter.nf_conntrack_max=${2 * max}\``;
}

export function emptyConntrack(max: number): string {
  return `${raiseConntrack(max)}, or end the connections that fill the table, which \`conntrack -L\` lists`;
}

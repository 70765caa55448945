/** Nodes, their paths, and their containers. */
import type { ProblemDeclarations } from "../declaration.ts";

/** These problems of a machine make it lose packets of any kind. */
const losesPackets = ["conntrack-full", "host-ipsec", "address-taken"] as const;

export const nodeProblems = {
  /** The agent of a node reaches no server. */
  "node-down": {
    explainedBy: ["machine-down"],
    effect: "the agent is down, so DNS leaves out the tenant's services there",
  },
  /** The agent of a node is connected, but its first report is overdue. */
  "node-silent": { effect: "the agent is connected, but has not reported yet" },
  /** This agent has no session with a server. */
  "not-connected": { explainedBy: ["clock-differs"] },
  /** This agent's server has lost its store. */
  "server-without-store": {},
  /** The clocks of a node and its server differ, or those of two servers. */
  "clock-differs": { isForDoctor: true },
  /** The host has no address at which other nodes reach it. */
  "address-missing": { effect: "other nodes cannot reach the containers" },
  /** Another machine has the IPv4 address of a node. */
  "address-taken": { isForDoctor: true, effect: "containers may lose packets" },
  /** Half of the node's lease has passed without a renewal. */
  "lease-ending": { effect: "containers will soon lose their connections to other nodes" },
  /** The node gives out no addresses, because its lease was not renewed in time. */
  "ipam-fenced": { effect: "new containers get no address" },
  /** The servers do not know some blocks of this node. */
  "blocks-unknown": { effect: "other nodes may not reach some containers" },
  /** Containers still run in a network that was removed by force. */
  "network-removed": {},
  /** The kernel refuses a part of the node's links, routes or rules. */
  "overlay-failing": {
    effect: "the kernel refuses links, routes or rules, so containers may be unreachable",
  },
  /** Running containers have lost their interfaces. */
  "containers-cut-off": {
    forOwner: {
      summary: (names) => `running containers have lost their interfaces (${names})`,
      fix: "recreate these containers",
    },
  },
  /** The journal cannot take a new container. */
  "cni-unavailable": { explainedBy: ["host-disk"], effect: "new containers get no address" },
  /** All packets, or a share of them, are lost between two nodes. */
  "path-silent": {
    explainedBy: [...losesPackets, "machine-down"],
    effect: "packets between containers are lost",
  },
  /** Large packets are lost between two nodes. */
  "path-mtu": { explainedBy: losesPackets, effect: "large packets between containers are lost" },
  /** The connection tracking table is full. */
  "conntrack-full": { isForDoctor: true, effect: "containers may be refused new connections" },
  /** The table of IPv4 or IPv6 neighbours is full, or nearly full. */
  "neighbours-full": { isForDoctor: true, effect: "containers may lose packets" },
  /** The host has lost its default route. */
  "default-route-lost": {
    isForDoctor: true,
    effect: "containers cannot reach addresses outside of the fabric",
  },
  /** A route of another program discards packets to containers. */
  "route-discards": { isForDoctor: true, effect: "containers may lose packets" },
  /** A BGP session is not established. */
  "bgp-session-down": {},
  /** A peer has `--bfd`, and its session runs without BFD. */
  "bgp-bfd-down": {},
  /** A BGP session lacks an address family, so that a prefix is not announced. */
  "bgp-family-missing": {},
  /** Routes of a BGP peer are ignored, because they are too many, or their next hop is unreachable. */
  "bgp-routes-ignored": {},
  /** The agent's DNS does not serve containers. */
  "dns-not-for-containers": { effect: "containers resolve no names" },
  /** The upstream name server forwards queries back to the agent. */
  "dns-loop": { effect: "containers may not resolve names outside of the fabric" },
  /** An upstream name server is silent, or returns only errors. */
  "dns-upstream-failing": { explainedBy: losesPackets, isForDoctor: true },
  /** ACLs hide all services from the agent's DNS. */
  "names-hidden": {},
  /** The node's services and checks have not reached the servers, or the servers refuse a service. */
  "catalog-not-synced": { forOwner: {} },
  /** A service or a check of the journal, of a file or of a container cannot be registered. */
  "registration-unusable": { forOwner: {} },
  /** A port that Heddle publishes is also that of a container on one of Docker's bridges, or of a program of the host. */
  "port-published-twice": {
    forOwner: {
      summary: (names) =>
        `something else on the host also has a published port, and may get its connections (${names})`,
      fix: "publish another port",
    },
  },
  /** Policies of Kubernetes are not enforced for some pods or connections. */
  "pods-unprotected": {},
} satisfies ProblemDeclarations;

/** These problems of a machine make it lose packets of any kind. */
const losesPackets = ["conntrack-full", "host-ipsec", "address-taken"] as const;

/** Nodes, their paths, and their containers. */
export const nodeProblems = {
  /** The agent of a node reaches no server. */
  "node-down": { explainedBy: ["machine-down"] },
  /** The agent of a node is connected, but its first report is overdue. */
  "node-silent": {},
  /** This agent has no session with a server. */
  "not-connected": { explainedBy: ["clock-differs"] },
  /** This agent's server has lost its store. */
  "server-without-store": {},
  /** The clocks of a node and its server differ, or those of two servers. */
  "clock-differs": { isForDoctor: true },
  /** The host has no address at which other nodes reach it. */
  "address-missing": {},
  /** Another machine has the IPv4 address of a node. */
  "address-taken": { isForDoctor: true },
  /** Half of the node's lease has passed without a renewal. */
  "lease-ending": {},
  /** The node gives out no addresses, because its lease was not renewed in time. */
  "ipam-fenced": {},
  /** The servers do not know some blocks of this node. */
  "blocks-unknown": {},
  /** Containers still run in a network that was removed by force. */
  "network-removed": {},
  /** The kernel refuses a part of the node's links, routes or rules. */
  "overlay-failing": {},
  /** Running containers have lost their interfaces. */
  "containers-cut-off": {},
  /** The journal cannot take a new container. */
  "cni-unavailable": { explainedBy: ["host-disk"] },
  /** All packets, or a share of them, are lost between two nodes. */
  "path-silent": { explainedBy: [...losesPackets, "machine-down"] },
  /** Large packets are lost between two nodes. */
  "path-mtu": { explainedBy: losesPackets },
  /** The node cannot read the answers to its probes. */
  "paths-unprobed": {},
  /** The connection tracking table is full. */
  "conntrack-full": { isForDoctor: true },
  /** The connection tracking table is nearly full. */
  "conntrack-filling": { isForDoctor: true },
  /** A network fills the connection tracking table, so the node refuses its new connections. */
  "conntrack-refusing": { isForDoctor: true },
  /** The table of IPv4 or IPv6 neighbours is full, or nearly full. */
  "neighbours-full": { isForDoctor: true },
  /** The host has lost its default route. */
  "default-route-lost": { isForDoctor: true },
  /** A route of another program discards packets to containers. */
  "route-discards": { isForDoctor: true },
  /** Packets of containers pass without encryption between public addresses, or in a fabric with a tenant's machine. */
  "path-unencrypted": {},
  /** The WireGuard device does not work. */
  "wireguard-failing": {},
  /** The node has `--relay`, but the servers do not allow it. */
  "relay-refused": {},
  /** Peers cannot connect to this gateway, or cannot reach some containers. */
  "peers-failing": { isForDoctor: true },
  /** No gateway of a route answers this node. */
  "route-without-gateway": {},
  /** Only one of the gateways of a route answers this node. */
  "route-without-spare": {},
  /** This node is a gateway of a route, and does not reach its range. */
  "gateway-without-exit": {},
  /** This node ignores a route that overlaps a pool or the service addresses, or cannot probe its gateways. */
  "route-unusable": {},
  /** BIRD does not run, or refuses its configuration. */
  "bgp-failing": {},
  /** A BGP session is not established. */
  "bgp-session-down": {},
  /** A peer has `--bfd`, and its session runs without BFD. */
  "bgp-bfd-down": {},
  /** A BGP session lacks an address family, so that a prefix is not announced. */
  "bgp-family-missing": {},
  /** Routes of a BGP peer are ignored, because they are too many, or their next hop is unreachable. */
  "bgp-routes-ignored": {},
  /** The kernel has tcx, but the fast path is not active, is incomplete, or could not be removed. */
  "fast-path-failing": {},
  /** The node does not balance some service addresses, or leaves out instances. */
  "service-addresses-failing": {},
  /** The kernel does not have the current policies. */
  "policies-outdated": {},
  /** A policy cannot be read, and allows nothing. */
  "policy-unreadable": {},
  /** New selectors lack the containers of a node whose agent does not report them. */
  "policy-members-overdue": {},
  /** Policies of a layer-2 network need `br_netfilter`. */
  "bridge-filter-off": {},
  /** Addresses that a policy allows by name have hit a limit, or did not reach the kernel or the run directory. */
  "egress-names-failing": {},
  /** Refused packets are not recorded. */
  "flow-log-failing": {},
  /** Tracked connections that should have ended cannot be deleted. */
  "flows-not-ended": {},
  /** The agent's DNS does not serve containers. */
  "dns-not-for-containers": {},
  /** The upstream name server forwards queries back to the agent. */
  "dns-loop": {},
  /** An upstream name server is silent, or returns only errors. */
  "dns-upstream-failing": { explainedBy: losesPackets, isForDoctor: true },
  /** ACLs hide all services from the agent's DNS. */
  "names-hidden": {},
  /** The node's services and checks have not reached the servers, or the servers refuse a service. */
  "catalog-not-synced": {},
  /** A service or a check of the journal, of a file or of a container cannot be registered. */
  "registration-unusable": {},
  /** Containers in Heddle's networks have labels that no Traefik can use. */
  "traefik-labels-unused": {},
  /** The Docker Engine does not respond. */
  "docker-lost": {},
  /** Docker cannot find the plugin. */
  "docker-plugin-missing": {},
  /** Docker lacks a network with the setting `docker` or `swarm`, because another network has its name, or the host cannot have it. Or stopped containers remember a removed one. */
  "docker-network-missing": {},
  /** Docker lacks a network with the setting `docker`, because one of Docker's own networks overlaps it. */
  "docker-subnet-taken": { explainedBy: ["host-address-range"] },
  /** Docker refuses to create or remove a network or the plugin that the agent manages. */
  "docker-network-refused": { explainedBy: ["docker-lost", "docker-plugin-missing"] },
  /** Containers of Docker wait for the agent. */
  "docker-containers-waiting": {},
  /** Containers lose names or traffic that they would have on one Docker host. */
  "docker-difference": {},
  /** A port that Heddle publishes is also that of a container on one of Docker's bridges, or of a program of the host. */
  "port-published-twice": {},
  /** Containers in Heddle's networks use another resolver. */
  "docker-other-resolver": { isForDoctor: true },
  /** Containers of macvlan or ipvlan networks cannot reach Heddle, which is the name server of their engine. */
  "docker-dns-unreachable": { isForDoctor: true },
  /** Policies cannot use the labels of a container of podman. */
  "podman-labels-unknown": {},
  /** Containers of podman need its API socket, which does not respond. */
  "podman-socket-missing": {},
  /** A container of podman cannot resolve some names, or does not use its own name servers. */
  "podman-names": {},
  /** A watch of Kubernetes, or the work that follows from it, fails. */
  "kubernetes-failing": {},
  /** Pods are closed until their policies or their labels are known. */
  "pods-closed": {},
  /** Policies of Kubernetes are not enforced for some pods or connections. */
  "pods-unprotected": {},
} as const;

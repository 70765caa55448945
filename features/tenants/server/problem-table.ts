/**
 * Decides for every code of a problem what a tenant sees of it. A new code does not compile before it has an entry.
 * `npm run docs` shows the choices in docs/reference/problems.md.
 *
 * The table is about the servers and the operator's nodes. A tenant sees every problem of its own machines in full.
 */
import type { ProblemCode } from "../../../base/problems/index.ts";
import { gateway4 } from "../../../overlay/index.ts";

export type TenantSight =
  /** The problem is the operator's alone. If it harms a tenant, the tenant sees the consequence under another code. */
  | { readonly kind: "nothing" }
  /** A fixed sentence, if the node runs containers or services of the tenant. Only the operator can help. */
  | { readonly kind: "node"; readonly summary: string }
  /**
   * A sentence about the tenant's own entries. With `summary`, the finder only names the entries. Without it, the feature has
   * examined only the tenant's entries, and its words stay. `fix` replaces a fix that needs the operator's rights.
   */
  | { readonly kind: "own"; readonly summary?: (names: string) => string; readonly fix?: string };

export const askOperator = "ask the operator, for whom `heddle status --fabric` shows the cause";

const nothing = { kind: "nothing" } as const;
const own = { kind: "own" } as const;
const node = (summary: string) => ({ kind: "node", summary }) as const;
const named = (summary: (names: string) => string, fix: string) => ({ kind: "own", summary, fix }) as const;

const noAddresses = node("new containers get no address");
const losesPackets = node("containers may lose packets");
const noRoutes = node("some routes are not exchanged by BGP, so containers may be unreachable");
const noOutsideNames = node("containers may not resolve names outside of the fabric");
const lacksNetwork = named(
  (names) => `Docker lacks network ${names} or has another one of that name, so no container can join it`,
  askOperator,
);

export const tenantSights: Readonly<Record<ProblemCode, TenantSight>> = {
  "store-lost": nothing,
  "store-unread": nothing,
  "writes-refused": node("the agent cannot save changes, so new containers and services may fail"),
  "writes-uncertain": nothing,
  "tenants-unprotected": nothing,
  "tenant-lost": nothing,
  "tenant-policy-without-effect": own,
  "store-damaged": nothing,
  "store-no-quorum": nothing,
  "store-member-lost": nothing,
  "store-pair": nothing,
  "redundancy-reduced": nothing,
  "etcd-no-quorum": nothing,
  "etcd-member-down": nothing,
  "servers-apart": nothing,
  "servers-moved": nothing,
  "etcd-member-foreign": nothing,
  "etcd-not-running": nothing,
  "etcd-slow": nothing,
  "etcd-disk-slow": nothing,
  "etcd-disk-stalled": nothing,
  "etcd-disk-unusable": nothing,
  "etcd-data-damaged": nothing,
  "etcd-data-lost": nothing,
  "etcd-removed": nothing,
  "etcd-replaced": nothing,
  "etcd-joining": nothing,
  "etcd-join-stalled": nothing,
  "servers-too-few": nothing,
  "etcd-full": nothing,
  "etcd-diverged": nothing,
  "etcd-no-program": nothing,
  "etcd-restart-needed": nothing,
  "etcd-step-failing": nothing,
  "machine-down": nothing,
  "server-missing": nothing,
  "server-unstarted": nothing,
  "server-unreachable": nothing,
  "node-one-server": nothing,
  "settings-differ": nothing,
  "upgrade-unfinished": nothing,
  "release-too-old": nothing,
  "recovery-running": nothing,
  "store-older": nothing,
  "tenant-nodes-newer": nothing,
  "nodes-shut-out": {
    kind: "own",
    fix: "ask the operator for a new join token, and join these machines with it; or switch them off",
  },
  "nodes-of-other-store": nothing,
  "backup-failed": nothing,
  "backup-command-failed": nothing,
  "backup-overdue": nothing,
  "certificate-expiring": nothing,
  "join-token-expiring": {
    kind: "own",
    fix: "ask the operator for a new join token, and put it into the machine template",
  },
  "join-token-serverless": {
    kind: "own",
    fix: "ask the operator for a new join token, and put it into the machine template",
  },
  "link-broken": nothing,
  "link-one-server": nothing,
  "link-collision": nothing,
  "failover-unknown": named(
    (names) => `the metadata heddle-failover names an unknown target (${names})`,
    "correct the metadata, or ask the operator for a link to that datacenter",
  ),
  "pool-full": own,
  "set-not-restored": named(
    (names) => `set ${names} is not as declared`,
    "run `heddle apply` with its file again, which names the cause",
  ),
  "pod-network-refused": nothing,
  "public-address-failing": own,
  "routed-service-unreachable": nothing,
  "route-gateways-down": nothing,
  "route-network-replaced": nothing,
  "route-without-gateway": named(
    (names) => `no gateway to ${names} works, so containers do not reach that range`,
    askOperator,
  ),
  "route-without-spare": nothing,
  "gateway-without-exit": nothing,
  "route-unusable": nothing,
  "gateway-down": named(
    (names) => `the gateway of peer ${names} is down or gone, so the peer may have no connection`,
    "remove the peer with `heddle peer rm` and add it with another gateway, or ask the operator",
  ),
  "check-failing": own,
  "name-lost": own,
  "router-conflict": own,
  "service-split": own,
  hidden: own,

  "node-down": node("the agent is down, so DNS leaves out the tenant's services there"),
  "node-silent": node("the agent is connected, but has not reported yet"),
  "not-connected": nothing,
  "server-without-store": nothing,
  "clock-differs": nothing,
  "address-missing": node("other nodes cannot reach the containers"),
  "address-taken": losesPackets,
  "lease-ending": node("containers will soon lose their connections to other nodes"),
  "ipam-fenced": noAddresses,
  "blocks-unknown": node("other nodes may not reach some containers"),
  "network-removed": nothing,
  "overlay-failing": node("the kernel refuses links, routes or rules, so containers may be unreachable"),
  "containers-cut-off": named(
    (names) => `running containers have lost their interfaces (${names})`,
    "recreate these containers",
  ),
  "cni-unavailable": noAddresses,
  "path-silent": node("packets between containers are lost"),
  "path-mtu": node("large packets between containers are lost"),
  "paths-unprobed": nothing,
  "conntrack-full": node("containers may be refused new connections"),
  "conntrack-filling": nothing,
  "conntrack-refusing": own,
  "neighbours-full": losesPackets,
  "default-route-lost": node("containers cannot reach addresses outside of the fabric"),
  "route-discards": losesPackets,
  "path-unencrypted": nothing,
  "wireguard-failing": node("containers cannot use encrypted paths to other nodes"),
  "relay-refused": nothing,
  "peers-failing": named((names) => `peer ${names} cannot connect`, askOperator),
  "bgp-failing": noRoutes,
  "bgp-session-down": nothing,
  "bgp-bfd-down": nothing,
  "bgp-family-missing": nothing,
  "bgp-routes-ignored": nothing,
  "fast-path-failing": nothing,
  "service-addresses-failing": named(
    (names) => `the address of service ${names} does not lead to all of its instances`,
    `run the instances in containers of the tenant's networks; if they do, ${askOperator}`,
  ),
  "policies-outdated": node("the kernel does not have the current policies"),
  "policy-unreadable": named(
    (names) => `policy ${names} is unreadable there, and allows nothing`,
    "ask the operator to upgrade the node, or remove the policy",
  ),
  "policy-members-overdue": nothing,
  "bridge-filter-off": nothing,
  "egress-names-failing": named(
    (names) => `addresses that a policy allows by name were dropped or came late (${names})`,
    "use narrower wildcards, or allow the range with an ipBlock; if that does not help, ask the operator",
  ),
  "flow-log-failing": node("refused packets are not recorded"),
  "flows-not-ended": node("connections that a policy no longer allows may stay open"),
  "dns-not-for-containers": node("containers resolve no names"),
  "dns-loop": noOutsideNames,
  // A node finds this only when a client has missed an answer, and that may be the client of another tenant.
  "dns-upstream-failing": nothing,
  "names-hidden": nothing,
  "catalog-not-synced": own,
  "registration-unusable": own,
  "traefik-labels-unused": own,
  "docker-lost": node("Docker does not respond, so the services of its containers may be outdated"),
  "docker-plugin-missing": node("Docker cannot start containers in the tenant's networks"),
  "docker-network-missing": lacksNetwork,
  "docker-subnet-taken": lacksNetwork,
  "docker-network-refused": lacksNetwork,
  "docker-containers-waiting": named(
    (names) => `containers cannot start, and the agent retries (${names})`,
    "if one has a published port, try another number; if the network is full, stop other containers; otherwise ask the operator",
  ),
  "docker-difference": own,
  "port-published-twice": named(
    (names) => `something else on the host also has a published port, and may get its connections (${names})`,
    "publish another port",
  ),
  "docker-other-resolver": {
    kind: "own",
    fix: `start them with \`--dns ${gateway4}\`, or ask the operator to make Heddle the name server of Docker`,
  },
  "docker-dns-unreachable": nothing,
  "podman-labels-unknown": own,
  "podman-socket-missing": { kind: "own", fix: "ask the operator to enable podman's socket" },
  "podman-names": own,
  "kubernetes-failing": nothing,
  "pods-closed": nothing,
  "pods-unprotected": nothing,

  "host-nft": nothing,
  "host-kernel": nothing,
  "host-disk": nothing,
  "host-open-files": nothing,
  "host-clock": nothing,
  "host-routing-rule": losesPackets,
  "host-ipsec": losesPackets,
  "host-address-range": nothing,
  "host-firewall": node("the host's firewall may drop packets of containers"),
  "host-dns-redirect": node("containers may not resolve the names of the fabric"),
  "host-masquerade": node("traffic between containers may arrive with another source address"),
  "host-ports": nothing,
  "host-resolver": noOutsideNames,
  "host-engine-dns": nothing,
  "host-cni": nothing,
  "host-container-probes": losesPackets,

  "configuration-ignored": nothing,
  "consul-move-stuck": nothing,
  "consul-copy-incomplete": nothing,
  "consul-used-after-switch": nothing,
  "consul-written-after-switch": nothing,
  "descriptors-exhausted": nothing,
  "watchers-refused": nothing,
  "client-limited": named(
    (names) => `clients exceed their share of a limit, so some requests are refused: ${names}`,
    "stop these clients, or let them send fewer requests at a time",
  ),
  "certificate-invalid": nothing,
  "https-expiring": nothing,
  "certificate-file-expiring": nothing,
  "acl-token-expiring": own,
  "file-gone": nothing,
  "work-failing": nothing,
  "process-crashing": nothing,
  "process-defect": nothing,
  "process-ended": nothing,
  "datacenter-invalid": nothing,
  "datacenter-differs": nothing,
  "process-silent": nothing,
  "part-starting": nothing,
  "part-unreadable": nothing,
};

/** A tenant sees nothing of a code that only a later release knows. */
export function sightOf(code: string): TenantSight {
  return Object.hasOwn(tenantSights, code) ? tenantSights[code as ProblemCode] : nothing;
}

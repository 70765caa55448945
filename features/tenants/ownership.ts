/**
 * Everything that tenants share or can name: who owns it, who sees it, and what happens when its owner goes. `npm run docs`
 * turns this table into docs/reference/ownership.md. The operator sees everything, so `seenBy` speaks of tenants.
 *
 * test/rules/ownership.test.ts fails for a prefix of records, or a declared table of nftables, that has no row here. A row with `holdings`
 * needs its readers in server/holdings.ts, by which `heddle tenant rm` lists and removes the entries.
 */
import { fabricSettings } from "../../base/tenancy/index.ts";

export interface OwnedKind {
  readonly what: string;
  readonly owner: string;
  readonly seenBy: string;
  /** When the tenant is removed, or gives the thing up. */
  readonly atEnd: string;
  /** The keys of its records, or their prefixes, in the store and in the journals of agents. A feature declares its own. */
  readonly keys?: readonly string[];
  readonly holdings?: readonly string[];
}

const itsTenant = "its tenant";
const byPrefix = "the tenant whose prefix its name has";
const removed = "Removed.";

export const ownedKinds = [
  {
    what: "a tenant",
    owner: "the operator",
    seenBy: "that tenant; the machines of all tenants learn its name",
    atEnd: "Removed last. A network that still names it stays closed, and the status reports `tenant-lost`.",
    keys: ["acl/tenants/"],
  },
  {
    what: "a token, a role or a binding rule",
    owner: "the tenant of its `builtin/tenant`",
    seenBy: "its tenant, without the secrets",
    atEnd:
      "Removed first, with the binding rules for its roles and services, and those with the same selector. A token also ends with its creator.",
    keys: ["acl/tokens/", "acl/secrets/", "acl/roles/", "acl/role-names/", "acl/binding-rules/"],
    holdings: ["binding rule", "token", "role"],
  },
  {
    what: "a machine, with its join token, certificate and report",
    owner: "the tenant of its join token",
    seenBy: "its tenant; all tenants see the operator's machines, and every machine knows all others",
    atEnd: "It prevents the removal. Join tokens are removed, and certificates revoked.",
    keys: [
      "catalog/nodes/",
      "catalog/coordinates/",
      "live/",
      "reports/nodes/",
      "trust/departed/",
      "trust/ephemeral-nodes/",
      "trust/ephemeral-tokens/",
      "trust/forgotten/",
      "trust/issued/",
      "trust/members/",
      "trust/nodes/",
      "trust/revoked-machines/",
      "trust/tokens/",
    ],
    holdings: ["join token", "node certificate"],
  },
  {
    what: "a network, with its pools and its rules in the kernel",
    owner: "the tenant of its label, for all its life",
    seenBy: "its tenant; all tenants see a shared one, and every machine knows all",
    atEnd: "Removed after the quarantine of its addresses. Its pools are then free.",
    keys: ["ipam/networks/"],
    holdings: ["network"],
  },
  {
    what: "a container, with its address, names and labels",
    owner: "the tenant of its network",
    seenBy: "its tenant; in a shared network, all tenants resolve its name",
    atEnd:
      "It prevents the removal. Its address is in quarantine for 30 s, and its tracked connections are deleted.",
    keys: [
      "ipam/blocks/",
      "ipam/holds/",
      "ipam/pins/",
      "ipam/statics/",
      "ipam/vacated/",
      "cut-off/",
      "docker-claims/",
      "docker-names/",
      "endpoint/",
      "leases/",
      "swarm-services/",
    ],
  },
  {
    what: "a network of Docker or podman, or a CNI list, with its stopped containers",
    owner: "the owner of the network that it was made for",
    seenBy: "the operator",
    atEnd: "It stays while it has containers. They cannot start in another owner's network of the same name.",
    keys: ["cni-marks/"],
  },
  {
    what: "a published port of a node",
    owner: "the tenant of its container; Heddle's own listeners keep theirs",
    seenBy: "its tenant; another one is told only that the port is taken",
    atEnd: "No other tenant can publish it for two minutes.",
    keys: ["port-owners/"],
  },
  {
    what: "an instance of a service, with its checks",
    owner: "the tenant of its address, whose prefix its name must have",
    seenBy: "its tenant; all tenants resolve the operator's",
    atEnd: "Removed, also from the agents.",
    keys: ["catalog/services/", "catalog/checks/", "registration/services/", "registration/checks/"],
    holdings: ["service instance"],
  },
  {
    what: "the short name of a service, such as `db`",
    owner: "each tenant that has an instance of that name",
    seenBy: itsTenant,
    atEnd:
      "It leads to the operator's service only a day after the last instance. A successor does not inherit it.",
    keys: ["tenant-names/"],
  },
  {
    what: "a host name, or the name of a router, service or middleware, in Traefik",
    owner: "the first owner that registers it",
    seenBy: "its tenant; a refusal tells others that it is taken",
    atEnd: "Another tenant gets it a day after the last instance, or when its tenant is removed.",
    keys: ["tenant-hosts/"],
  },
  {
    what: "a service address",
    owner: byPrefix,
    seenBy: "those who see the service",
    atEnd:
      "No other tenant gets it for a day, nor does a successor, unless the range is full and the tenant reserves more than its share. The loss of the store ends that time.",
  },
  {
    what: "a public address",
    owner: "the tenant of its service",
    seenBy: "those who see the service",
    atEnd:
      "No other tenant gets it for a day, nor does a successor. After the loss of the store, the nodes bring back its owner.",
    holdings: ["public address"],
  },
  {
    what: "a key, with its TTL, lock delay and history",
    owner: "the tenant whose prefix it has; the rules of history are the operator's",
    seenBy: itsTenant,
    atEnd:
      "Removed, with the history and its rules. A new tenant gets no history of a deleted key. A lock delay ends within a minute.",
    keys: ["kv/", "kv-ttl/", "kv-history/", "kv-history-cuts/", "kv-history-rules/", "lock-delays/"],
    holdings: ["history of a deleted key", "history rule"],
  },
  {
    what: "a session",
    owner: "the tenant whose token has created it",
    seenBy: itsTenant,
    atEnd: removed,
    keys: ["sessions/", "session-ttl/"],
    holdings: ["session"],
  },
  {
    what: "a prepared query",
    owner: byPrefix,
    seenBy: "its tenant; all tenants resolve the operator's",
    atEnd: removed,
    keys: ["queries/", "query-names/"],
    holdings: ["query"],
  },
  {
    what: "an event",
    owner: byPrefix,
    seenBy: itsTenant,
    atEnd: removed,
    keys: ["events/"],
    holdings: ["event"],
  },
  {
    what: "a network policy",
    owner: "the tenant of its network",
    seenBy: itsTenant,
    atEnd: removed,
    holdings: ["policy"],
  },
  {
    what: "a peer",
    owner: "the tenant of its network",
    seenBy: itsTenant,
    atEnd: removed,
    holdings: ["peer"],
  },
  { what: "a set", owner: byPrefix, seenBy: itsTenant, atEnd: removed, holdings: ["set"] },
  {
    what: "an export, and the remembered failover policy of a service",
    owner: "the operator exports, and `*` leaves out the services of tenants",
    seenBy: "in the linked datacenter, the tenant of the same name; without one, all tenants",
    atEnd: removed,
    keys: ["federation/exports", "federation/failover/"],
    holdings: ["export"],
  },
  {
    what: "a network policy, an ACL policy or a set of the operator that names a tenant",
    owner: "the operator",
    seenBy: "no tenant",
    atEnd:
      "It stays. `heddle tenant add` lists it for the next tenant of that name, and then needs `--adopt`.",
  },
  {
    what: "a change in an event stream",
    owner: "the owner of the entry at that time",
    seenBy: itsTenant,
    atEnd: "Only the operator can still replay it.",
  },
  {
    what: "a flow, and the count of a policy's refusals",
    owner: "the tenants of its two ends at that time",
    seenBy: "each of them, with a bare address for an end that it cannot see",
    atEnd: "Only the operator still sees it, until it is too old.",
  },
  {
    what: "an entry of a node's conntrack table",
    owner:
      "the network of the client; for an outside client, the server's network, counted separately; for a node, the host",
    seenBy: "a tenant learns only that its own connections are refused",
    atEnd: "Deleted with the container.",
  },
  {
    what: "a place for a waiting request, query or stream",
    owner: "the client's tenant, or its address",
    seenBy: "a tenant notices only its own share",
    atEnd: "It ends with the request.",
  },
  {
    what: "a wait for the nodes, and a question to them",
    owner: "the tenant that asks",
    seenBy: "it covers the tenant's machines and those of the operator",
    atEnd: "It ends with the request.",
    keys: ["questions/"],
  },
  {
    what: "a backup",
    owner: "the operator; a tenant can export its own keys",
    seenBy: "no tenant",
    atEnd:
      "It keeps the tenant's data. A restore into the running fabric leaves them out, and names the tenant. With `--adopt`, it gives them to the tenant that then has the name, or else to the operator.",
    keys: ["reports/backups"],
  },
  {
    what: fabricSettings,
    owner: "the operator",
    seenBy: "no tenant, apart from the addresses of the servers",
    atEnd: "It stays.",
    keys: [
      "acl/auth-methods/",
      "acl/auth-method-names/",
      "acl/bootstrap",
      "acl/default-policy",
      "acl/dns-rights",
      "acl/policies/",
      "acl/policy-names/",
      "federation/links/",
      "ipam/given-up/",
      "ipam/lease-lengths",
      "ipam/nodes/",
      "ipam/plan",
      "ipam/recovery",
      "ipam/restated/",
      "ipam/retired/",
      "lock/",
      "operator/autopilot",
      "pulses/",
      "reports/clocks/",
      "reports/etcd/",
      "reports/servers/",
      "running-time",
      "seats",
      "servers/",
      "trust/authority",
      "trust/encryption",
      "trust/intended-servers",
      "trust/relays",
      "trust/server-tokens/",
      "views/",
    ],
  },
] as const satisfies readonly OwnedKind[];

/** The noun by which `heddle tenant rm` lists one kind of entries. */
export type HoldingTitle = Extract<
  (typeof ownedKinds)[number],
  { readonly holdings: unknown }
>["holdings"][number];

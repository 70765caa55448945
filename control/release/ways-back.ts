/**
 * Everything that a release has and an earlier one lacks, with its way back. `heddle down --rollback` takes its refusals, its
 * steps and its warnings from this table. Pure.
 *
 * Always holds: a rollback either loses no packet, or is refused before any change with the steps after which it is accepted.
 *
 * A new capability does not compile without its row. test/rules/ways-back.test.ts requires a row for each new command,
 * option and configuration key, and test/long/releases.test.ts takes the steps of the rows under traffic.
 */

import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { compareVersions, shellWord } from "../../base/text/index.ts";
import { hasSessionOptions } from "../../bgp/index.ts";
import { parseScope } from "../../policy/index.ts";
import { type Capability, type FabricUse, featureOf } from "./capabilities.ts";

/** The releases to which a machine can return. */
export type RollbackTarget =
  | "0.1.0"
  | "0.2.0"
  | "0.3.0"
  | "0.4.0"
  | "0.5.0"
  | "0.6.0"
  | "0.7.0"
  | "0.8.0"
  | "0.9.0";

type Network = NonNullable<FabricUse["networks"]>[number];
/** Returns the steps that end the use of a feature. Each completes "first run", mostly by a command in backticks and its condition. */
type Undo = (use: FabricUse, feature: Capability) => readonly string[];

interface WayBack {
  /** `needless`: the earlier release loses no packet, whether the feature is on or not. */
  readonly undo: Undo | "needless";
  /** The effect of a rollback while a feature without steps is in use. It completes "release 0.9.0". */
  readonly warning?: string;
  /** Keys of the configuration file, with which the earlier release refuses to start. */
  readonly keys?: readonly string[];
  /** Commands and options that turn it on. Only those since 0.9.0 are listed. */
  readonly options?: readonly string[];
}

const needless = { undo: "needless" } as const;

const ofCapabilities = {
  policies: { undo: removePolicies },
  services: { undo: () => [deregister("heddle-virtual")] },
  bridge: { undo: removeNetworks },
  bgp: {
    undo: (use, feature) => [
      ...(use.bgpPeers ?? []).map(({ name }) => command("bgp peer rm", name)),
      ...removeNetworks(use, feature),
    ],
  },
  wireguard: {
    undo: (use, feature) => [
      ...removeNetworks(use, feature),
      ...users(use, "nodes", feature).map(
        ({ name }) => `Heddle on node ${name} without the settings public-address and relay`,
      ),
    ],
  },
  links: { undo: () => ["`heddle link rm NAME` for each link"] },
  "path-probes": needless,

  "network-labels": {
    undo: updateNetworks(({ labels = {} }) => ["--remove-label", ...Object.keys(labels)]),
  },
  "relay-list": { undo: () => ["`heddle node relays --any`"] },
  "node-peers": { undo: removePolicies },

  "public-addresses": { undo: () => [deregister("heddle-virtual-advertise")], keys: ["public-range"] },
  "cluster-policies": { undo: removePolicies },
  "pod-peers": { undo: removePolicies },
  "path-monitor": needless,
  "node-leave": needless,
  reports: needless,
  flows: needless,

  "domain-names": { undo: removePolicies },
  "audit-mode": { undo: removePolicies },

  "bgp-session-options": {
    undo: ({ bgpPeers = [] }) =>
      bgpPeers
        .filter(hasSessionOptions)
        .map(({ name }) => command("bgp peer update", name, "--hold-time", "9s", "--no-ttl-security")),
  },
  "nomad-job-label": { undo: removePolicies },
  peers: { undo: () => ["`heddle peer rm NAME` for each peer"], keys: ["peer-port"] },
  "group-reports": needless,
  "http-batches": needless,

  "separate-networks": { undo: updateNetworks(() => ["--no-separate"]) },

  /** The rollback also waits until the node's paths have left WireGuard. */
  encryption: { undo: () => ["`heddle encryption off`"] },
  "ephemeral-nodes": {
    undo: (use, feature) => [
      ...(use.hasEphemeralTokens ? ["`heddle token rm ID` for each ephemeral token"] : []),
      ...users(use, "nodes", feature).map(
        ({ name }) => `${command("node forget", name, "--force")} once that machine is off`,
      ),
    ],
  },
  /** An earlier server renews every lease, for at least 24 h. */
  "lease-lengths": needless,

  "closed-networks": {
    undo: updateNetworks(() => ["--routed-clients", "firewall"]),
    options: ["network create --routed-clients", "network update --routed-clients"],
  },
  tenants: {
    undo: ({ tenants = [], networks = [] }) =>
      [...tenants, ...networks.flatMap((network) => tenantOfNetwork(network) ?? [])].map((name) =>
        command("tenant rm", name),
      ),
    options: [
      "tenant",
      "token create --tenant",
      "network create --tenant",
      "network create --allow-metadata",
      "network update --allow-metadata",
      "network update --no-allow-metadata",
    ],
  },
  "shared-networks": { undo: removeNetworks, options: ["network create --policy=shared"] },
  "denied-ranges": {
    undo: updateNetworks(({ deny = [] }) => ["--remove-deny", ...deny]),
    options: ["network create --deny", "network update --deny", "network update --remove-deny"],
  },
  "docker-networks": {
    undo: updateNetworks(() => ["--no-docker"]),
    options: ["network create --docker", "network update --docker", "network update --no-docker"],
  },

  /** On a manager, an earlier agent takes the interfaces of tasks for leftovers. Tenants keep their networks in 0.9.0. */
  "swarm-networks": {
    undo: (use, feature) =>
      users(use, "networks", feature).map(
        ({ name }) => `${command("network update", name, "--no-swarm")} once its services have left it`,
      ),
    options: [
      "network create --swarm",
      "network update --swarm",
      "network update --no-swarm",
      "tenant add --swarm",
    ],
  },
  /** An earlier server would ignore the policy. Tokens of `heddle tenant token` need no step, because it grants them no more. */
  "narrowed-tokens": {
    undo: ({ narrowedTokens = [], narrowedLogins: logins }) => [
      ...(logins?.rules ?? []).map((id) => `a DELETE of /v1/acl/binding-rule/${id}`),
      ...narrowedTokens.map((id) => command("acl token rm", id)),
      ...(logins?.roles ?? []).map((name) => command("acl role rm", name)),
    ],
  },
  /** The only step would be to revoke them, which has the same effect, and for good. */
  "team-tokens": {
    undo: "needless",
    warning:
      "grants nothing to the tokens that tenants have created, nor to read-only ones; give their users other tokens until the next upgrade",
  },
  /** An earlier release would return the node and its services without an address. */
  "node-host-names": {
    undo: (use, feature) =>
      users(use, "nodes", feature).map(
        ({ name }) => `a PUT of /v1/catalog/deregister for node ${name}, or register it with an IP address`,
      ),
  },
  /** The rollback of a redirected host is refused. An earlier server keeps the record of the move, and ignores it. */
  "consul-move": {
    undo: "needless",
    keys: ["beside-consul"],
    options: ["consul", "init --beside-consul", "join --beside-consul"],
  },
  routes: {
    undo: ({ routes = [] }) => routes.map((range) => command("route rm", range)),
    options: ["route"],
  },
} satisfies Readonly<Record<Capability, WayBack>>;

/** The features that concern one machine, so that no other one needs to know them. */
const ofMachines = {
  /** The rollback deletes the nftables table `bridge heddle`. */
  "frame-table": { since: "0.3.0" },
  kubernetes: {
    since: "0.4.0",
    keys: [
      "kubernetes",
      "kubernetes-account",
      "kubernetes-join-token",
      "no-default-load-balancer",
      "no-kubernetes-node",
      "pod-backend",
      "pod-pool",
    ],
  },
  "log-format": { since: "0.4.0", keys: ["log-format"] },
  /** Every rollback removes the programs and their cache, and the kernel's own path takes the connections over. */
  "fast-path": { since: "0.5.0", keys: ["fast-path"] },
  /** The members of a set stay, and the rollback warns that nothing restores them. */
  sets: { since: "0.5.0" },
  /** The rollback of a server is refused. Only a backup leads back to the embedded store. */
  "own-etcd": { since: "0.6.0" },
  /** The rollback deletes the table that ends connections. */
  "ended-connections": { since: "0.6.0" },
  "learned-servers": { since: "0.6.0", keys: ["grpc-advertise", "no-learn-servers"] },
  "docker-tags": { since: "0.6.0", keys: ["docker-tags"] },
  "backup-command": { since: "0.7.0", keys: ["backup-command"] },
  /** The rollback of a server is refused until `heddle server leave`. */
  "public-etcd": { since: "0.8.0" },
  /** The rollback replaces the chain of iptables by the earlier rules in DOCKER-USER. */
  "forward-chain": { since: "0.8.0" },
  /** The rollback removes BIRD's deadline, and the earlier agent removes the set that would end the node lease. */
  fence: { since: "0.9.0" },
  /** The rollback says that the setting `auto` no longer closes a network. */
  "routed-clients": { since: "0.9.0" },
  /** The rollback is refused while `--public-address` has an address that the machine has left. */
  "followed-address": { since: "0.9.0" },
  "fast-path-default": {
    since: "0.9.0",
    keys: ["no-fast-path"],
    options: ["init --fast-path", "init --no-fast-path", "join --fast-path", "join --no-fast-path"],
  },
  /** It changes Docker's configuration as `heddle docker install --dns` does. */
  "docker-dns": { since: "0.9.0", options: ["init --docker-dns", "join --docker-dns"] },
  /** The pools are stored as if they had been given. */
  "drawn-families": {
    since: "0.10.0",
    options: ["network create --ipv6", "network update --ipv6", "tenant add --ipv6"],
  },
  "consul-namespace": { since: "0.9.0", keys: ["consul-namespace"] },
  "container-checks": { since: "0.9.0", keys: ["container-checks"] },
  "fast-path-harmless": { since: "0.10.0", keys: ["fast-path-harmless"] },
  /** The rollback deletes the table that refuses the networks which fill the conntrack table. */
  "conntrack-room": { since: "0.10.0" },
  "local-scripts": { since: "0.10.0", keys: ["enable-local-scripts"] },
  "plain-http": { since: "0.10.0", keys: ["plain-http", "plain-http-agent-token"] },
  "dns-domain": { since: "0.10.0", keys: ["dns-domain"] },
} satisfies Readonly<Record<string, Omit<WayBack, "undo"> & { readonly since: string }>>;

export type NewerFeature = Capability | keyof typeof ofMachines;

/** The capabilities whose use refuses a rollback. */
export type UndoneCapability = {
  [Name in Capability]: (typeof ofCapabilities)[Name]["undo"] extends "needless" ? never : Name;
}[Capability];

export const waysBack: Readonly<Record<NewerFeature, Partial<WayBack> & { readonly since?: string }>> = {
  ...ofCapabilities,
  ...ofMachines,
};

export function releaseLacks(release: string, feature: NewerFeature): boolean {
  const { since } = isOfMachine(feature) ? ofMachines[feature] : featureOf(feature);
  return compareVersions(release, since) < 0;
}

export function keysUnknownTo(release: string): readonly string[] {
  const features = Object.keys(waysBack) as NewerFeature[];
  return features.flatMap((each) => (releaseLacks(release, each) ? (waysBack[each].keys ?? []) : []));
}

/** Returns the steps that end the use of a capability that is in use. */
export function undoSteps(capability: Capability, use: FabricUse): readonly string[] {
  const { undo }: WayBack = ofCapabilities[capability];
  return undo === "needless" ? [] : [...new Set(undo(use, capability))];
}

function isOfMachine(feature: NewerFeature): feature is keyof typeof ofMachines {
  return feature in ofMachines;
}

/** Returns the members of one of the fabric's lists that use the feature. */
function users<List extends "networks" | "policies" | "nodes">(
  use: FabricUse,
  list: List,
  feature: Capability,
): NonNullable<FabricUse[List]>[number][] {
  return (use[list] ?? []).filter((each) => featureOf(feature).isUsed?.({ [list]: [each] }));
}

function command(words: string, name = "NAME", ...options: readonly string[]): string {
  const line = ["heddle", ...words.split(" "), name, ...options].map((word) => shellWord(word)).join(" ");
  return `\`${line}\``;
}

function deregister(key: string): string {
  return `\`heddle service deregister ID\` on the node of each instance with the metadata ${key}`;
}

/** A tenant's networks go with their tenant, which every earlier release lacks. */
function networksOfOperator(use: FabricUse, feature: Capability): Network[] {
  return users(use, "networks", feature).filter((network) => tenantOfNetwork(network) === undefined);
}

function updateNetworks(optionsOf: (network: Network) => readonly string[]): Undo {
  return (use, feature) =>
    networksOfOperator(use, feature).map((each) => command("network update", each.name, ...optionsOf(each)));
}

/** For the settings that are fixed at the creation of a network. */
function removeNetworks(use: FabricUse, feature: Capability): string[] {
  return networksOfOperator(use, feature).map(
    ({ name }) => `${command("network rm", name)} once its containers are gone`,
  );
}

function removePolicies(use: FabricUse, feature: Capability): string[] {
  return users(use, "policies", feature).map(({ network, name }) => {
    const { cluster, namespace = "" } = parseScope(network) ?? {};
    return cluster === undefined
      ? command("policy rm", `${network}/${name}`)
      : `\`kubectl delete networkpolicy -n ${shellWord(namespace)} ${shellWord(name)}\` in cluster ${cluster}`;
  });
}

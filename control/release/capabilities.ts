/**
 * The features that not every release has. Agents and servers exchange these names when they meet, so released names
 * stay. A new feature is one entry here: requests that need it are then refused while a node or server lacks it, and
 * `heddle status` names those that lack it later. It also needs a row in ways-back.ts.
 */

import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { type BgpPeerChange, hasSessionOptions } from "../../bgp/index.ts";
import type { NetworkSpec } from "../../ipam/index.ts";
import {
  hasNodePeer,
  isOfCluster,
  type NetworkPolicy,
  peerGroupsOf,
  spansKinds,
  usesDomainNames,
} from "../../policy/index.ts";
import { isPublic, type NodeRecord } from "../../registry/index.ts";

/** A request may leave the name out. */
interface Named {
  readonly name?: string;
}

/** The contents of a fabric, or the additions of a request. */
export interface FabricUse {
  readonly networks?: readonly (Named &
    Pick<
      NetworkSpec,
      | "backend"
      | "advertise"
      | "labels"
      | "separate"
      | "routedClients"
      | "policy"
      | "deny"
      | "docker"
      | "swarm"
    >)[];
  readonly policies?: readonly NetworkPolicy[];
  readonly nodes?: readonly NodeRecord[];
  readonly bgpPeers?: readonly (Named & BgpPeerChange)[];
  readonly hasServiceAddresses?: boolean;
  readonly hasPublicAddresses?: boolean;
  readonly hasLinks?: boolean;
  readonly hasRelayList?: boolean;
  readonly hasPeers?: boolean;
  /** The ranges of the routes. */
  readonly routes?: readonly string[];
  readonly hasEphemeralTokens?: boolean;
  readonly encryptsPublicPaths?: boolean;
  readonly hasLeaseLengths?: boolean;
  readonly movesFromConsul?: boolean;
  readonly hasTenants?: boolean;
  /** The names of the tenants. */
  readonly tenants?: readonly string[];
  /** True if a valid token is read-only, or a tenant has created it. */
  readonly hasTeamTokens?: boolean;
  /** The IDs of the tenants' tokens that a policy restricts. */
  readonly narrowedTokens?: readonly string[];
  /** The roles and binding rules through which a login gets such a token. */
  readonly narrowedLogins?: { readonly roles: readonly string[]; readonly rules: readonly string[] };
}

interface Feature {
  /** Completes "node h2 lacks …". */
  readonly title: string;
  /** Version of the first release that has it. */
  readonly since: string;
  /** Absent if nodes adapt to a peer that lacks it. */
  readonly isUsed?: (use: FabricUse) => boolean | undefined;
  /** Agents need not have it. */
  readonly isServerOnly?: true;
}

const features = {
  "path-probes": { title: "path probes", since: "0.2.0" },
  "path-monitor": { title: "answers to the path monitor", since: "0.4.0" },
  policies: { title: "network policies", since: "0.2.0", isUsed: ({ policies = [] }) => policies.length > 0 },
  services: { title: "service addresses", since: "0.2.0", isUsed: (use) => use.hasServiceAddresses },
  bridge: { title: "the backend bridge", since: "0.2.0", isUsed: (use) => hasBackend(use, "bridge") },
  bgp: { title: "BGP", since: "0.2.0", isUsed: usesBgp },
  "bgp-session-options": {
    title: "the hold time and TTL security of BGP peers",
    since: "0.6.0",
    isUsed: (use) => use.bgpPeers?.some(hasSessionOptions),
  },
  wireguard: { title: "WireGuard", since: "0.2.0", isUsed: usesWireguard },
  "public-addresses": { title: "public addresses", since: "0.4.0", isUsed: (use) => use.hasPublicAddresses },
  links: { title: "links to datacenters", since: "0.2.0", isUsed: (use) => use.hasLinks },
  "network-labels": { title: "network labels", since: "0.3.0", isUsed: hasNetworkLabels },
  "relay-list": {
    title: "the list of relays",
    since: "0.3.0",
    isUsed: (use) => use.hasRelayList,
    isServerOnly: true,
  },
  "ephemeral-nodes": {
    title: "ephemeral nodes",
    since: "0.8.0",
    isUsed: (use) => use.hasEphemeralTokens || use.nodes?.some(({ fabric }) => fabric?.isEphemeral),
    isServerOnly: true,
  },
  "node-leave": { title: "nodes that leave by themselves", since: "0.4.0", isServerOnly: true },
  "node-peers": {
    title: "policies that select nodes",
    since: "0.3.0",
    isUsed: (use) => use.policies?.some(hasNodePeer),
  },
  "cluster-policies": {
    title: "policies of Kubernetes",
    since: "0.4.0",
    isUsed: (use) => use.policies?.some(isOfCluster),
    isServerOnly: true,
  },
  "pod-peers": {
    title: "policies between pods and containers",
    since: "0.4.0",
    isUsed: (use) => use.policies?.some(spansKinds),
  },
  "domain-names": {
    title: "policies with DNS names",
    since: "0.5.0",
    isUsed: (use) => use.policies?.some(usesDomainNames),
  },
  "nomad-job-label": {
    title: "the label heddle.io/nomad-job",
    since: "0.6.0",
    isUsed: (use) => use.policies?.some(selectsNomadJob),
  },
  "audit-mode": {
    title: "policies in audit mode",
    since: "0.5.0",
    isUsed: (use) => use.policies?.some(({ isAudit }) => isAudit),
  },
  reports: { title: "reports for the status of the fabric", since: "0.4.0" },
  "group-reports": { title: "reports on the members of new selectors", since: "0.6.0" },
  "http-batches": { title: "batches of forwarded requests", since: "0.6.0", isServerOnly: true },
  peers: { title: "WireGuard peers", since: "0.6.0", isUsed: (use) => use.hasPeers },
  "separate-networks": {
    title: "separate networks",
    since: "0.7.0",
    isUsed: (use) => use.networks?.some(({ separate }) => separate),
  },
  encryption: {
    title: "encryption between sites",
    since: "0.8.0",
    isUsed: (use) => use.encryptsPublicPaths,
    isServerOnly: true,
  },
  "lease-lengths": {
    title: "settings for the length of node leases",
    since: "0.8.0",
    isUsed: (use) => use.hasLeaseLengths,
    isServerOnly: true,
  },
  "closed-networks": {
    title: "networks that are closed to routed clients",
    since: "0.9.0",
    isUsed: (use) => use.networks?.some(({ routedClients }) => routedClients === "closed"),
  },
  tenants: {
    title: "tenants",
    since: "0.9.0",
    isUsed: (use) =>
      use.hasTenants || use.networks?.some((network) => tenantOfNetwork(network) !== undefined),
  },
  "shared-networks": {
    title: "shared networks",
    since: "0.9.0",
    isUsed: (use) => use.networks?.some(({ policy }) => policy === "shared"),
  },
  "denied-ranges": {
    title: "denied ranges",
    since: "0.9.0",
    isUsed: (use) => use.networks?.some(({ deny = [] }) => deny.length > 0),
  },
  "docker-networks": {
    title: "networks that agents keep in Docker",
    since: "0.9.0",
    isUsed: (use) => use.networks?.some(({ docker }) => docker),
  },
  "swarm-networks": {
    title: "networks for Docker Swarm",
    since: "0.10.0",
    isUsed: (use) => use.networks?.some(({ swarm }) => swarm),
  },
  "narrowed-tokens": {
    title: "restricted tokens of tenants",
    since: "0.10.0",
    isUsed: ({ narrowedTokens = [], narrowedLogins: logins }) =>
      !!(narrowedTokens.length || logins?.roles.length || logins?.rules.length),
    isServerOnly: true,
  },
  "team-tokens": {
    title: "the tokens that tenants create",
    since: "0.10.0",
    isUsed: (use) => use.hasTeamTokens,
    isServerOnly: true,
  },
  "node-host-names": {
    title: "host names as addresses of nodes",
    since: "0.10.0",
    isUsed: (use) => use.nodes?.some(({ hostName }) => hostName !== undefined),
  },
  "consul-move": {
    title: "the move from Consul",
    since: "0.10.0",
    isUsed: (use) => use.movesFromConsul,
    isServerOnly: true,
  },
  routes: { title: "routes through gateways", since: "0.10.0", isUsed: (use) => !!use.routes?.length },
  flows: { title: "flows", since: "0.4.0" },
} as const satisfies Readonly<Record<string, Feature>>;

export type Capability = keyof typeof features;

/** The capabilities of this release. */
export const capabilities = Object.keys(features) as readonly Capability[];

export function featureOf(capability: Capability): Feature {
  return features[capability];
}

export function capabilitiesInUse(use: FabricUse): Capability[] {
  return capabilities.filter((capability) => featureOf(capability).isUsed?.(use));
}

function hasBackend({ networks = [] }: FabricUse, name: string): boolean {
  return networks.some(({ backend }) => backend === name);
}

function hasNetworkLabels({ networks = [] }: FabricUse): boolean {
  return networks.some(({ labels = {} }) => Object.keys(labels).length > 0);
}

function selectsNomadJob(policy: NetworkPolicy): boolean {
  const selectors = [policy.endpoints, ...peerGroupsOf(policy).map(({ peer }) => peer.endpoints)];
  return selectors.flat().some(({ key }) => key === "heddle.io/nomad-job");
}

function usesBgp(use: FabricUse): boolean | undefined {
  return (
    Boolean(use.bgpPeers?.length) ||
    hasBackend(use, "bgp") ||
    use.networks?.some(({ advertise }) => advertise)
  );
}

function usesWireguard(use: FabricUse): boolean | undefined {
  return hasBackend(use, "wireguard") || use.nodes?.some(({ fabric }) => isPublic(fabric?.wireguard));
}

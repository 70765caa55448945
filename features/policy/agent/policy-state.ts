/**
 * Compares and combines two versions of a node's policies by their owners. A policy belongs to the owner of its network, and
 * the policies and pods of a cluster belong to the operator. Pure.
 */
import { isDeepStrictEqual } from "node:util";
import type { Ip } from "../../../base/addr/index.ts";
import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import type { FabricView } from "../../../daemon/agent/index.ts";
import { isOfCluster, type NetworkPolicy, type Pod, selectsNetwork } from "../../../policy/index.ts";
import type { JointChange, Owner, PolicyEndpoint } from "../kernel/filter-input.ts";
import { type Direction, directions } from "../kernel/filter-table.ts";
import type { FabricPolicies } from "./fabric-policies.ts";

/** Everything whose change can give an endpoint other rules. */
export interface PolicyState {
  readonly policies: FabricPolicies;
  readonly networks: FabricView["networks"];
  readonly endpoints: readonly PolicyEndpoint[];
  readonly hasClusterPolicies: boolean;
}

/** The verdicts that a change can alter. */
export interface Extent {
  readonly owners: ReadonlySet<Owner>;
  readonly directions: ReadonlySet<Direction>;
}

type Networks = PolicyState["networks"];

export function ownerOf({ networks }: Pick<PolicyState, "networks">, scope: string): Owner {
  return tenantOfNetwork(networks.get(scope));
}

/** Has no owners if the states differ only in the endpoints and networks that exist. */
export function changeBetween(before: PolicyState, after: PolicyState): JointChange & Extent {
  const former = before.policies.all;
  const current = after.policies.all;
  const changed =
    former === current ? new Set<NetworkPolicy>() : new Set(former).symmetricDifference(new Set(current));
  const relabelled = relabelledNetworks(before.networks, after.networks);
  for (const policy of relabelled.length > 0 ? current : [])
    if (getsOtherPeers(policy, relabelled)) changed.add(policy);
  const policies = [...changed];
  const scopes = [...policies.map(({ network }) => network), ...relabelled.map(([{ name }]) => name)];
  const owners = new Set(scopes.map((scope) => ownerOf(after, scope) ?? ownerOf(before, scope)));
  const pods = podsOf(before);
  const isRelabelled = ([ip, pod]: readonly [Ip, Pod]) => (pods.get(ip) ?? pod) !== pod;
  const hasRelabelledPod = podsOf(after).entries().some(isRelabelled);
  if (hasRelabelledPod || policies.some(isOfCluster)) {
    owners.add(undefined);
    for (const { pod, network } of after.endpoints) if (pod) owners.add(ownerOf(after, network));
  }
  const isAltered = (direction: Direction) =>
    hasRelabelledPod || relabelled.length > 0 || policies.some((policy) => policy[direction]);
  return { owners, policies, directions: new Set(directions.filter(isAltered)) };
}

/**
 * Whether two changes can decide about the same connection, so that their order matters. That takes a common owner, or the egress of
 * one owner and the ingress of another. Tenants cannot reach each other.
 */
export function overlap(a: Extent, b: Extent): boolean {
  if (!a.owners.isDisjointFrom(b.owners)) return true;
  const leadsTo = (from: Extent, to: Extent) => from.directions.has("egress") && to.directions.has("ingress");
  return (a.owners.has(undefined) || b.owners.has(undefined)) && (leadsTo(a, b) || leadsTo(b, a));
}

/** Returns, per relabelled network, its owner and those of the policies of either state whose peers it changes. */
export function ownersPerRelabelling(before: PolicyState, after: PolicyState): readonly ReadonlySet<Owner>[] {
  return relabelledNetworks(before.networks, after.networks).map((versions) => {
    const policies = new Set([...before.policies.all, ...after.policies.all]);
    const affected = policies.values().filter((policy) => getsOtherPeers(policy, [versions]));
    const scopes = [versions[0].name, ...affected.map(({ network }) => network)];
    return new Set(scopes.map((scope) => ownerOf(after, scope)));
  });
}

function getsOtherPeers(
  { network: scope, ingress = [], egress = [] }: NetworkPolicy,
  relabelled: ReturnType<typeof relabelledNetworks>,
): boolean {
  const peers = [...ingress, ...egress].flatMap((rule) =>
    rule.peers.filter((peer) => peer.kind === "endpoints"),
  );
  return peers.some((peer) =>
    relabelled.some(([was, is]) => selectsNetwork(scope, peer, was) !== selectsNetwork(scope, peer, is)),
  );
}

/** Returns `next`, in which these owners still have the policies and labels of `former`. */
export function heldBack(next: PolicyState, former: PolicyState, owners: ReadonlySet<Owner>): PolicyState {
  if (owners.size === 0) return next;
  const isHeld = (scope: string) => owners.has(ownerOf(next, scope));
  const mixed = <T>(of: (policies: FabricPolicies) => readonly T[], scopeOf: (each: T) => string) => [
    ...of(next.policies).filter((each) => !isHeld(scopeOf(each))),
    ...of(former.policies).filter((each) => isHeld(scopeOf(each))),
  ];
  const all = mixed(
    ({ all }) => all,
    ({ network }) => network,
  );
  const unreadable = mixed(
    ({ unreadable }) => unreadable,
    ({ name }) => name.split("/")[0] ?? "",
  );
  const isSame = new Set(all).symmetricDifference(new Set(former.policies.all)).size === 0;
  const hasFormerPods = owners.has(undefined);
  return {
    policies: isSame ? former.policies : { all, unreadable },
    networks: withLabels(next.networks, former.networks, isHeld),
    endpoints: hasFormerPods ? withPods(next.endpoints, podsOf(former)) : next.endpoints,
    hasClusterPolicies: (hasFormerPods ? former : next).hasClusterPolicies,
  };
}

/** Returns the networks with the labels of their namesakes; the same object if none differ. */
export function withLabels(
  networks: Networks,
  labelled: Networks,
  isTaken = (_name: string) => true,
): Networks {
  const taken = relabelledNetworks(labelled, networks).filter(([{ name }]) => isTaken(name));
  if (taken.length === 0) return networks;
  return new Map([
    ...networks,
    ...taken.map(([{ labels = {} }, each]) => [each.name, { ...each, labels }] as const),
  ]);
}

/** Replaces the pods that have one of these addresses. */
export function withPods(
  endpoints: readonly PolicyEndpoint[],
  pods: ReadonlyMap<Ip, Pod>,
): readonly PolicyEndpoint[] {
  if (pods.size === 0) return endpoints;
  return endpoints.map((endpoint) => {
    const pod = typeof endpoint.pod === "object" && endpoint.ips[0] && pods.get(endpoint.ips[0]);
    return pod && pod !== endpoint.pod ? { ...endpoint, pod } : endpoint;
  });
}

const knownPods = new WeakMap<readonly PolicyEndpoint[], ReadonlyMap<Ip, Pod>>();

export function podsOf({ endpoints }: PolicyState): ReadonlyMap<Ip, Pod> {
  return knownPods.getOrInsertComputed(endpoints, () => {
    const pods = new Map<Ip, Pod>();
    for (const { ips, pod } of endpoints) if (ips[0] && typeof pod === "object") pods.set(ips[0], pod);
    return pods;
  });
}

/** Returns both versions of each. */
function relabelledNetworks(before: Networks, after: Networks) {
  if (before === after) return [];
  return [...before.values()].flatMap((was) => {
    const is = after.get(was.name);
    return is && !isDeepStrictEqual(was.labels ?? {}, is.labels ?? {}) ? [[was, is] as const] : [];
  });
}

/**
 * A peer group is what one entry of a policy selects by labels. Its id is the same for the same selection in any policy
 * and on every node. So nodes exchange who belongs to a group, and never the labels.
 *
 * A port group is all pods that have a port of one name and protocol. Its members are pairs of address and number.
 */
import { lazyCrypto } from "../base/memory/index.ts";
import { type Labels, matchesLabels, requiresLabel } from "./label-selector.ts";
import {
  type LabelledNetwork,
  type NamedPort,
  type NetworkPolicy,
  networkLabels,
  networkNameLabel,
  nodesLabel,
  nodesNetwork,
  type PolicyPeer,
} from "./network-policy.ts";
import { namespaceLabelsOf, type Pod } from "./pod.ts";

type SelectorPeer = Extract<PolicyPeer, { kind: "endpoints" | "pods" }>;

export interface PeerGroup {
  /** 16 hex digits. */
  readonly id: string;
  /** Network of the policy; undefined when the entry selects networks or namespaces itself. */
  readonly network: string | undefined;
  readonly peer: SelectorPeer;
}

/** Each of these sets puts a container under policies too. They are the same objects while they are unchanged. */
export interface FurtherLabels {
  /** Its labels without those of its image. A peer must match both these and all its labels. */
  readonly ownLabels?: Labels | undefined;
  /** Those of the containers that share its address, as in a pod of podman. They never make it a peer. */
  readonly memberLabels?: readonly Labels[] | undefined;
}

/** Returns each set of labels by which a policy can select the container. */
export function labelSetsOf({ labels = {}, ownLabels, memberLabels = [] }: PeerCandidate): readonly Labels[] {
  return [labels, ...(ownLabels ? [ownLabels] : []), ...memberLabels.map((each) => ({ ...labels, ...each }))];
}

/** An endpoint or a node, as selectors see it. */
export interface PeerCandidate extends FurtherLabels {
  readonly network?: string | undefined;
  readonly networkLabels?: Labels | undefined;
  readonly labels?: Labels | undefined;
  /** "unknown": a pod that is closed, because its labels or its cluster's policies are not known yet. */
  readonly pod?: Pod | "unknown" | undefined;
}

export function peerGroup(policyNetwork: string, peer: SelectorPeer): PeerGroup {
  if (peer.kind === "pods")
    return { id: idOf({ namespaces: peer.namespaces, pods: peer.endpoints }), network: undefined, peer };
  const network = peer.networks ? undefined : policyNetwork;
  return { id: idOf([network ?? "", peer.networks ?? "", peer.endpoints]), network, peer };
}

export function portGroupId({ name, protocol }: NamedPort): string {
  return idOf({ port: name, protocol });
}

function idOf(selection: object): string {
  return lazyCrypto().hash("sha256", JSON.stringify(selection)).slice(0, 16);
}

export function selectsNodes(peer: SelectorPeer): boolean {
  return peer.kind === "endpoints" && requiresLabel(peer.networks ?? [], nodesLabel);
}

/** Whether the members must be listed. Otherwise the peer is whole networks, which are known by their pools. */
export function hasMembers(peer: SelectorPeer): boolean {
  return peer.kind === "pods" || peer.endpoints.length > 0 || selectsNodes(peer);
}

export function isSelectorPeer(peer: PolicyPeer): peer is SelectorPeer {
  return peer.kind === "endpoints" || peer.kind === "pods";
}

const knownGroups = new WeakMap<NetworkPolicy, readonly PeerGroup[]>();

/** The groups of a policy whose members must be listed. */
export function peerGroupsOf(policy: NetworkPolicy): readonly PeerGroup[] {
  const known = knownGroups.get(policy) ?? groupsOf(policy);
  knownGroups.set(policy, known);
  return known;
}

function groupsOf({ network, ingress = [], egress = [] }: NetworkPolicy): readonly PeerGroup[] {
  return [...ingress, ...egress].flatMap(({ peers }) =>
    peers.flatMap((peer) => (isSelectorPeer(peer) && hasMembers(peer) ? [peerGroup(network, peer)] : [])),
  );
}

/** The named ports whose numbers the node of a source must get from the nodes of its destinations. */
export function egressPortsOf({ egress = [] }: NetworkPolicy): readonly NamedPort[] {
  return egress.flatMap(({ ports }) => ports.filter((port) => "name" in port));
}

const knownIds = new WeakMap<NetworkPolicy, readonly string[]>();

/** Returns the ids of the peer and port groups of a policy. */
export function groupIdsOf(policy: NetworkPolicy): readonly string[] {
  const known = knownIds.get(policy) ?? [
    ...peerGroupsOf(policy).map(({ id }) => id),
    ...egressPortsOf(policy).map(portGroupId),
  ];
  knownIds.set(policy, known);
  return known;
}

/** Nodes and servers compare their sets of groups by this digest, so it must stay the same in later releases. */
export function groupsDigest(ids: ReadonlySet<string>): string {
  return idOf([...ids].sort());
}

/** Returns the peer without its requirements on those labels of networks that an operator can change. */
export function withoutNetworkLabels(peer: SelectorPeer): SelectorPeer {
  if (peer.kind === "pods" || !peer.networks || selectsNodes(peer)) return peer;
  return { ...peer, networks: peer.networks.filter(({ key }) => key === networkNameLabel) };
}

/** Whether a peer of a policy in `ownNetwork` selects this endpoint. */
export function selectsPeer(ownNetwork: string, peer: SelectorPeer, candidate: PeerCandidate): boolean {
  const { network: name, networkLabels: ofNetwork, labels = {}, ownLabels, pod } = candidate;
  if (peer.kind === "pods")
    return (
      typeof pod === "object" &&
      matchesLabels(peer.namespaces, namespaceLabelsOf(pod)) &&
      matchesLabels(peer.endpoints, pod.labels)
    );
  return (
    name !== undefined &&
    selectsNetwork(ownNetwork, peer, { name, labels: ofNetwork }) &&
    matchesLabels(peer.endpoints, labels) &&
    (!ownLabels || matchesLabels(peer.endpoints, ownLabels))
  );
}

/** Whether the group can have members in this network. */
export function isGroupNetwork({ network = "", peer }: PeerGroup, of: LabelledNetwork): boolean {
  return peer.kind === "pods" || selectsNetwork(network, peer, of);
}

/** Whether a peer of a policy in `ownNetwork` selects this network. */
export function selectsNetwork(
  ownNetwork: string,
  peer: Extract<PolicyPeer, { kind: "endpoints" }>,
  network: LabelledNetwork,
): boolean {
  if (network.name === nodesNetwork.name && !selectsNodes(peer)) return false;
  return peer.networks ? matchesLabels(peer.networks, networkLabels(network)) : network.name === ownNetwork;
}

/**
 * A peer group is what one entry of a policy selects by labels. Its id is the same for the same selection in any policy
 * and on every node. So nodes exchange who belongs to a group, and never the labels.
 */
import { hash } from "node:crypto";
import { type Labels, matchesLabels } from "./label-selector.ts";
import {
  type LabelledNetwork,
  type NetworkPolicy,
  networkLabels,
  nodesLabel,
  nodesNetwork,
  type PolicyPeer,
} from "./network-policy.ts";

type EndpointsPeer = Extract<PolicyPeer, { kind: "endpoints" }>;

export interface PeerGroup {
  /** 16 hex digits. */
  readonly id: string;
  /** Network of the policy; undefined when the entry selects networks itself. */
  readonly network: string | undefined;
  readonly peer: EndpointsPeer;
}

export function peerGroup(policyNetwork: string, peer: EndpointsPeer): PeerGroup {
  const network = peer.networks ? undefined : policyNetwork;
  const text = JSON.stringify([network ?? "", peer.networks ?? "", peer.endpoints]);
  return { id: hash("sha256", text).slice(0, 16), network, peer };
}

const knownGroups = new WeakMap<NetworkPolicy, readonly PeerGroup[]>();

export function selectsNodes({ networks = [] }: EndpointsPeer): boolean {
  return networks.some(
    ({ key, operator }) => key === nodesLabel && (operator === "In" || operator === "Exists"),
  );
}

/** Whether the members must be listed. Otherwise the peer is whole networks, which are known by their pools. */
export function hasMembers(peer: EndpointsPeer): boolean {
  return peer.endpoints.length > 0 || selectsNodes(peer);
}

/** The groups of a policy whose members must be listed. */
export function peerGroupsOf(policy: NetworkPolicy): readonly PeerGroup[] {
  const known = knownGroups.get(policy) ?? groupsOf(policy);
  knownGroups.set(policy, known);
  return known;
}

function groupsOf({ network, ingress = [], egress = [] }: NetworkPolicy): readonly PeerGroup[] {
  return [...ingress, ...egress].flatMap(({ peers }) =>
    peers.flatMap((peer) =>
      peer.kind === "endpoints" && hasMembers(peer) ? [peerGroup(network, peer)] : [],
    ),
  );
}

export function isGroupMember(group: PeerGroup, of: LabelledNetwork, labels: Labels): boolean {
  return isGroupNetwork(group, of) && matchesLabels(group.peer.endpoints, labels);
}

/** Whether the group can have members in this network. */
export function isGroupNetwork({ network = "", peer }: PeerGroup, of: LabelledNetwork): boolean {
  return selectsNetwork(network, peer, of);
}

/** Whether a peer of a policy in `ownNetwork` selects this network. */
export function selectsNetwork(ownNetwork: string, peer: EndpointsPeer, network: LabelledNetwork): boolean {
  if (network.name === nodesNetwork.name && !selectsNodes(peer)) return false;
  return peer.networks ? matchesLabels(peer.networks, networkLabels(network)) : network.name === ownNetwork;
}

/** Whether a rule of the policy has nodes as its peer. */
export function hasNodePeer(policy: NetworkPolicy): boolean {
  return peerGroupsOf(policy).some(({ peer }) => selectsNodes(peer));
}

/**
 * Names the other ends of a workload's contacts as peers of a policy: by labels, node or DNS name, and by address only for
 * lack of those. No two peers match the same end. A comment marks each peer that is wider or weaker than it looks. Pure.
 */
import { cidrFromIp, familyOf, parseIp } from "../../../base/addr/index.ts";
import {
  clusterLabel,
  domainPattern,
  isDomainPattern,
  type KubernetesPolicy,
  networkNameLabel,
  nodeLabels,
  nodesLabel,
} from "../../../policy/index.ts";
import { type Contact, isInSharedNetwork } from "./contacts.ts";
import { listed, selectorOf, type Workload } from "./workloads.ts";

type EgressRule = NonNullable<KubernetesPolicy["spec"]["egress"]>[number];
export type WrittenPeer = NonNullable<EgressRule["to"]>[number];

export interface Peer {
  readonly written: WrittenPeer;
  readonly comments: readonly string[];
  readonly contacts: readonly Contact[];
}

/** A container may look up any text, also `*.example.org`, which as a pattern would admit much more. */
export function isUsableName(name: string): boolean {
  return !name.includes("*") && isDomainPattern(name) && domainPattern(name) === name;
}

export function usableNames({ direction, end }: Contact): readonly string[] {
  return direction === "egress" ? (end.names ?? []).filter(isUsableName) : [];
}

/** Whether a rule by name can admit the other end. */
function isOutside({ end }: Contact): boolean {
  return end.kind === "outside" && !end.isInternal;
}

/** All contacts have one direction. */
export function peersOf(
  network: string,
  contacts: readonly Contact[],
  all: readonly Workload[],
): readonly Peer[] {
  const named = contacts.flatMap((contact) => usableNames(contact).map((name) => ({ name, contact })));
  const byName = [...Map.groupBy(named, ({ name }) => name)].map(([name, own]) => ({
    written: { domainNames: [name] },
    // Such a name admits no address. Without it, the limit of queries would refuse the lookup.
    comments: own.some(({ contact }) => isOutside(contact))
      ? []
      : [`${name} points at an internal address, and is listed to allow its lookup`],
    contacts: own.map(({ contact }) => contact),
  }));
  const needsPeer = (contact: Contact) =>
    !contact.isOwnNode && !(isOutside(contact) && usableNames(contact).length > 0);
  const groups = Map.groupBy(contacts.filter(needsPeer), ({ peer, end }) =>
    end.kind === "node" ? `node ${end.node}` : isInSharedNetwork(end) ? `network ${end.network}` : peer,
  );
  const others = [...groups].flatMap(([peer, own]) => {
    if (typeof peer === "string") return own[0]?.end.kind === "node" ? nodePeer(own) : sharedNetworkPeer(own);
    return (peer && workloadPeer(network, peer, own, all)) ?? addressPeers(own);
  });
  return [...others, ...byName];
}

function nodePeer(contacts: readonly Contact[]): Peer {
  const isTranslated = contacts.some(({ direction, flow }) => direction === "ingress" && flow.via);
  return {
    written: {
      namespaceSelector: { matchLabels: { [nodesLabel]: "true" } },
      podSelector: { matchLabels: nodeLabels(contacts[0]?.end.node ?? "", {}) },
    },
    comments: isTranslated ? ["also matches that node's containers when they use a published port"] : [],
    contacts,
  };
}

function sharedNetworkPeer(contacts: readonly Contact[]): Peer {
  return {
    written: { namespaceSelector: { matchLabels: { [networkNameLabel]: contacts[0]?.end.network ?? "" } } },
    comments: ["the whole shared network, because a tenant does not see the labels of its containers"],
    contacts,
  };
}

/** Undefined for a workload without labels, unless it is all that its network has and all of it was seen. */
function workloadPeer(
  network: string,
  workload: Workload,
  contacts: readonly Contact[],
  all: readonly Workload[],
): Peer | undefined {
  const { pod, members } = workload;
  const podSelector = selectorOf(workload, all);
  const seen = new Set(contacts.map(({ end }) => end.address));
  const unseen = members.filter(
    ({ hasEnded, addresses }) => !hasEnded && !addresses.some((ip) => seen.has(ip)),
  );
  const isUnlabelled = !podSelector.matchLabels;
  const isAlone =
    !podSelector.matchExpressions &&
    (pod || !all.some((each) => each.pod && each.network === workload.network));
  if (isUnlabelled && (!isAlone || unseen.length > 0)) return undefined;
  const place = pod
    ? { [clusterLabel]: pod.cluster, [networkNameLabel]: pod.namespace }
    : workload.network !== network && { [networkNameLabel]: workload.network };
  const comments = [
    isUnlabelled && `no stable label: matches all that join the ${pod ? "namespace" : "network"}`,
    unseen.length > 0 &&
      `also matches ${listed(unseen.map(({ name }) => name))}, with the same stable labels`,
  ];
  return {
    written: { ...(place && { namespaceSelector: { matchLabels: place } }), podSelector },
    comments: comments.filter((comment) => comment !== false),
    contacts,
  };
}

function addressPeers(contacts: readonly Contact[]): readonly Peer[] {
  return [...Map.groupBy(contacts, ({ end }) => end.address)].map(([address, own]) => {
    const ip = parseIp(address);
    return {
      written: { ipBlock: { cidr: cidrFromIp(ip, familyOf(ip) === 4 ? 32 : 128) } },
      comments: [`by address: ${[...new Set(own.map(whyByAddress))].sort().join("; ")}`],
      contacts: own,
    };
  });
}

function whyByAddress({ direction, flow: { via, port }, end, peer }: Contact): string {
  if (peer || end.kind === "container") {
    const cause = peer ? "has no stable label" : "has unknown labels";
    return `${end.container ?? "this container"} ${cause}, and its address can change`;
  }
  if (direction === "ingress")
    return via
      ? `an outside client of port ${via.port}; for all clients, remove "from"`
      : "an outside client";
  if (via?.service !== undefined) return `an outside instance of the service ${via.service}`;
  if (end.isInternal) return "no name admits this internal address";
  if (end.names) return "no policy can have the name that was looked up";
  if (port === 53) return "a DNS server that bypasses the limit of queries; use --dns 169.254.1.1";
  return "no name was looked up for it at 169.254.1.1";
}

/**
 * The model of network policies: who is selected, and which peers and ports a rule allows. The meaning is that of
 * Kubernetes' NetworkPolicy. The scope of a policy is a network, or a namespace of a cluster (see pod.ts).
 *
 * - An endpoint that no policy selects for a direction is open in that direction.
 * - A selected endpoint is closed but for what one of its policies allows. Policies only add.
 * - An endpoint always reaches itself.
 * - A connection must be allowed by both ends. Replies belong to their connection.
 * - A policy in audit mode takes no part in any of this. It only reports.
 *
 * Source: https://kubernetes.io/docs/concepts/services-networking/network-policies/
 */

import type { Cidr } from "../base/addr/index.ts";
import type { LabelSelector, Labels } from "./label-selector.ts";

export type PolicyProtocol = "tcp" | "udp" | "sctp";

export interface PortRange {
  readonly protocol: PolicyProtocol;
  /** 0 to 65535 for every port of the protocol. */
  readonly first: number;
  readonly last: number;
}

/** The port that the destination pod declares under this name. Other endpoints have no named ports. */
export interface NamedPort {
  readonly protocol: PolicyProtocol;
  readonly name: string;
}

export type PolicyPeer =
  /** Addresses of a block, except those in other blocks inside it. */
  | { readonly kind: "block"; readonly cidr: Cidr; readonly except: readonly Cidr[] }
  | {
      readonly kind: "endpoints";
      /** Selects networks; absent: the policy's own network. */
      readonly networks?: LabelSelector;
      readonly endpoints: LabelSelector;
    }
  /** Pods, by their labels in Kubernetes. `namespaces` always has a requirement for the cluster. */
  | { readonly kind: "pods"; readonly namespaces: LabelSelector; readonly endpoints: LabelSelector }
  /** The addresses that the source got in DNS answers for these names (domain-names.ts). Only in egress rules. */
  | { readonly kind: "names"; readonly patterns: readonly string[] };

export interface PolicyRule {
  /** Empty: everybody. */
  readonly peers: readonly PolicyPeer[];
  /** Empty: every protocol and port. */
  readonly ports: readonly (PortRange | NamedPort)[];
}

export interface NetworkPolicy {
  readonly name: string;
  /** Its scope: the network whose endpoints it can select, or `CLUSTER:NAMESPACE` for the pods of a namespace. */
  readonly network: string;
  readonly endpoints: LabelSelector;
  /** Rules for connections to the selected endpoints; absent: this policy does not restrict them. */
  readonly ingress?: readonly PolicyRule[];
  /** Rules for connections from the selected endpoints; absent: this policy does not restrict them. */
  readonly egress?: readonly PolicyRule[];
  /** It neither refuses nor allows. Nodes record what they would refuse if all such policies were enforced. */
  readonly isAudit?: true;
  /** The selected endpoints may look up only those outside names that their egress rules have. */
  readonly limitsQueries?: true;
}

export const allPorts = { first: 0, last: 65_535 } as const;

/** Kubernetes gives every namespace this label; here every network has it. */
export const networkNameLabel = "kubernetes.io/metadata.name";

export interface LabelledNetwork {
  readonly name: string;
  /** Labels that the operator gave it. */
  readonly labels?: Labels | undefined;
}

export function networkLabels({ name, labels }: LabelledNetwork): Labels {
  return { ...labels, [networkNameLabel]: name };
}

/**
 * The nodes themselves count as endpoints of a network with this label. Only a selector that requires the label selects it,
 * so that `namespaceSelector: {}` goes on meaning all containers.
 */
export const nodesLabel = "heddle.io/nodes";
export const nodesNetwork = { name: "", labels: { [nodesLabel]: "true" } } as const satisfies LabelledNetwork;

/** The labels of a node as an endpoint: its metadata, and its name under Kubernetes' label. */
export function nodeLabels(name: string, meta: Labels): Labels {
  return { ...meta, "kubernetes.io/hostname": name };
}

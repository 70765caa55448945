/**
 * Pods, and the scope of Kubernetes' own policies. A pod is an endpoint of its network, like any container, and also a
 * member of a namespace of a cluster. Its labels in Kubernetes count only in that second role.
 *
 * The kind of a peer is decided by its selector alone (see `peerOf` in policy-of.ts), so no label of a namespace, a
 * network or a container lets one kind pass as another.
 */
import type { Labels } from "./label-selector.ts";
import { type NamedPort, type NetworkPolicy, networkNameLabel } from "./network-policy.ts";

export interface ClusterNamespace {
  readonly cluster: string;
  readonly namespace: string;
}

export interface PodPort extends NamedPort {
  readonly port: number;
}

export interface Pod extends ClusterNamespace {
  readonly name: string;
  readonly labels: Labels;
  readonly namespaceLabels: Labels;
  readonly namedPorts: readonly PodPort[];
}

/** Every namespace has this label with the name of its cluster. A selector that requires it selects pods. */
export const clusterLabel = "heddle.io/cluster";
/** In a policy of Kubernetes, a selector that requires this label selects networks, by their names. */
export const networkLabel = "heddle.io/network";
/** The network of pods, unless their CNI configuration names another. */
export const defaultPodNetwork = "pods";

/** Returns `CLUSTER:NAMESPACE`. The name of a network has no colon. */
export function scopeOf({ cluster, namespace }: ClusterNamespace): string {
  return `${cluster}:${namespace}`;
}

/** Returns undefined for the name of a network. */
export function parseScope(scope: string): ClusterNamespace | undefined {
  const colon = scope.lastIndexOf(":");
  return colon < 0 ? undefined : { cluster: scope.slice(0, colon), namespace: scope.slice(colon + 1) };
}

/** Whether Kubernetes owns the policy. */
export function isOfCluster({ network }: NetworkPolicy): boolean {
  return parseScope(network) !== undefined;
}

const knownLabels = new WeakMap<Pod, Labels>();

/** Returns the labels that a `namespaceSelector` sees. A namespace cannot choose the two that identify it. */
export function namespaceLabelsOf(pod: Pod): Labels {
  const known = knownLabels.get(pod);
  if (known) return known;
  const labels = { ...pod.namespaceLabels, [networkNameLabel]: pod.namespace, [clusterLabel]: pod.cluster };
  knownLabels.set(pod, labels);
  return labels;
}

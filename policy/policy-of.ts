/**
 * Converts a policy in Kubernetes' form to the model, with the defaults that Kubernetes documents. Imports only the types of that
 * form, so that commands which show policies do not load its schema.
 */
import { dnsAnnotation, effectiveAnnotations, egressAnnotation, modeAnnotation } from "./annotations.ts";
import { domainPattern } from "./domain-names.ts";
import type {
  KubernetesPolicy,
  WrittenEgress,
  WrittenPeer,
  WrittenPort,
  WrittenSelector,
} from "./kubernetes-form.ts";
import { type LabelSelector, labelSelector, requiresLabel } from "./label-selector.ts";
import {
  allPorts,
  type NamedPort,
  type NetworkPolicy,
  networkNameLabel,
  nodesLabel,
  type PolicyPeer,
  type PolicyProtocol,
  type PolicyRule,
  type PortRange,
} from "./network-policy.ts";
import { type ClusterNamespace, clusterLabel, networkLabel, parseScope } from "./pod.ts";
import { blockOf, withoutNulls } from "./written-values.ts";

/** The network of a policy without a namespace. */
export const defaultPolicyNetwork = "default";

/** Returns the stored form: name, network, Heddle's annotations and specification, without the other metadata. */
export function plainPolicy(
  { apiVersion, kind, metadata, spec }: KubernetesPolicy,
  network = defaultPolicyNetwork,
): KubernetesPolicy {
  const effective = effectiveAnnotations(metadata.annotations);
  return {
    apiVersion,
    kind,
    metadata: {
      name: metadata.name,
      namespace: metadata.namespace || network,
      ...(effective && { annotations: effective }),
    },
    spec,
  };
}

export function inAuditMode(policy: KubernetesPolicy): KubernetesPolicy {
  const { metadata } = policy;
  return {
    ...policy,
    metadata: { ...metadata, annotations: { ...metadata.annotations, [modeAnnotation]: "audit" } },
  };
}

/** Returns the rules of the specification, then those of the annotation, which `policyShape` has checked. */
export function egressRulesOf({ metadata, spec: { egress = [] } }: KubernetesPolicy): WrittenEgress {
  const json = metadata.annotations?.[egressAnnotation];
  return json === undefined ? egress : [...egress, ...(withoutNulls(JSON.parse(json)) as WrittenEgress)];
}

export function policyOf(policy: KubernetesPolicy): NetworkPolicy {
  const { metadata, spec } = policy;
  const { podSelector, policyTypes = [], ingress = [] } = spec;
  const egress = egressRulesOf(policy);
  // Without policyTypes a policy always restricts ingress, and egress if it has a rule for it.
  const types = policyTypes.length > 0 ? policyTypes : ["Ingress", ...(egress.length > 0 ? ["Egress"] : [])];
  const network = metadata.namespace || defaultPolicyNetwork;
  const home = parseScope(network);
  const ruleOf = (peers: readonly WrittenPeer[] = [], ports: readonly WrittenPort[] = []): PolicyRule => ({
    peers: peers.map((each) => peerOf(each, home)),
    ports: ports.map(portOf),
  });
  return {
    name: metadata.name,
    network,
    endpoints: selectorOf(podSelector),
    ...(types.includes("Ingress") && { ingress: ingress.map(({ from, ports }) => ruleOf(from, ports)) }),
    ...(types.includes("Egress") && { egress: egress.map(({ to, ports }) => ruleOf(to, ports)) }),
    ...(metadata.annotations?.[modeAnnotation] === "audit" && { isAudit: true }),
    ...(types.includes("Egress") && metadata.annotations?.[dnsAnnotation] && { limitsQueries: true }),
  };
}

function portOf({ protocol: written = "TCP", port: first, endPort }: WrittenPort): PortRange | NamedPort {
  const protocol = written.toLowerCase() as PolicyProtocol;
  if (typeof first === "string") return { protocol, name: first };
  return { protocol, ...(first === undefined ? allPorts : { first, last: endPort ?? first }) };
}

/**
 * A peer is of the policy's own kind, containers or pods of the same cluster, unless its `namespaceSelector` requires one
 * of Heddle's labels. `home` is the namespace of a policy of Kubernetes.
 */
function peerOf(
  { podSelector, namespaceSelector, ipBlock: block, domainNames }: WrittenPeer,
  home: ClusterNamespace | undefined,
): PolicyPeer {
  if (domainNames) return { kind: "names", patterns: [...new Set(domainNames.map(domainPattern))] };
  const whole = block && blockOf(block.cidr);
  if (whole)
    return {
      kind: "block",
      cidr: whole,
      except: (block.except ?? []).flatMap((each) => blockOf(each) ?? []),
    };
  const endpoints = selectorOf(podSelector);
  const namespaces = selectorOf(namespaceSelector);
  if (requiresLabel(namespaces, clusterLabel)) return { kind: "pods", namespaces, endpoints };
  if (!home) return { kind: "endpoints", ...(namespaceSelector && { networks: namespaces }), endpoints };
  if (requiresLabel(namespaces, networkLabel) || requiresLabel(namespaces, nodesLabel)) {
    const networks = namespaces.map((each) =>
      each.key === networkLabel ? { ...each, key: networkNameLabel } : each,
    );
    return { kind: "endpoints", networks: labelSelector(networks), endpoints };
  }
  const own = {
    [clusterLabel]: home.cluster,
    ...(!namespaceSelector && { [networkNameLabel]: home.namespace }),
  };
  return {
    kind: "pods",
    namespaces: labelSelector([...namespaces, ...selectorOf({ matchLabels: own })]),
    endpoints,
  };
}

function selectorOf({ matchLabels = {}, matchExpressions = [] }: WrittenSelector = {}): LabelSelector {
  return labelSelector([
    ...Object.entries(matchLabels).map(([name, value]) => ({
      key: name,
      operator: "In" as const,
      values: [value],
    })),
    ...matchExpressions.map(({ key: name, operator, values = [] }) => ({ key: name, operator, values })),
  ]);
}

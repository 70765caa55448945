/** Writes a policy for people: in words, and as the YAML that `readPolicies` reads. Pure. */
import * as yaml from "yaml";
import { printableLines } from "../base/files/index.ts";
import type { KubernetesPolicy } from "./kubernetes-form.ts";
import type { LabelRequirement, LabelSelector } from "./label-selector.ts";
import {
  allPorts,
  type NamedPort,
  type NetworkPolicy,
  networkNameLabel,
  type PolicyPeer,
  type PolicyRule,
  type PortRange,
} from "./network-policy.ts";
import { selectsNodes } from "./peer-group.ts";
import { clusterLabel, parseScope } from "./pod.ts";

export interface PolicyWords {
  readonly selects: string;
  /** Set for a policy in audit mode. */
  readonly mode?: string;
  /** One sentence per rule, or one for a direction without rules. */
  readonly ingress: readonly string[];
  readonly egress: readonly string[];
  /** Set if it limits queries. */
  readonly dns?: string;
}

export function policyWords({
  network,
  endpoints,
  ingress,
  egress,
  isAudit,
  limitsQueries,
}: NetworkPolicy): PolicyWords {
  const sentences = (rules: readonly PolicyRule[] | undefined, preposition: string) => {
    if (!rules) return ["not restricted by this policy"];
    if (rules.length === 0) return ["allows nothing"];
    return rules.map(({ peers, ports }) => {
      const whom = peers.map((peer) => peerWords(network, peer)).join(`, and ${preposition} `);
      return `allows ${ports.map(portWords).join(", ") || "all traffic"} ${preposition} ${whom || "anywhere"}`;
    });
  };
  const home = parseScope(network);
  return {
    selects: home
      ? `${selected("pods", endpoints)} in namespace ${home.namespace} of cluster ${home.cluster}`
      : peerWords(network, { kind: "endpoints", endpoints }),
    ingress: sentences(ingress, "from"),
    egress: sentences(egress, "to"),
    ...(isAudit && { mode: "audit: it refuses and allows nothing, and reports what it would refuse" }),
    ...(limitsQueries && { dns: "allows queries only for names of the fabric and of egress rules" }),
  };
}

/** The text is safe for a terminal, and means the same in YAML 1.1, which Kubernetes reads. */
export function policyYaml(policy: KubernetesPolicy): string {
  const options = { compat: "yaml-1.1", lineWidth: 0, aliasDuplicateObjects: false } as const;
  const plain = yaml.stringify(policy, options);
  if (printableLines(plain) === plain) return plain;
  // Escapes have a meaning only in double quotes.
  return printableLines(yaml.stringify(policy, { ...options, defaultStringType: "QUOTE_DOUBLE" }));
}

function peerWords(network: string, peer: PolicyPeer): string {
  if (peer.kind === "block")
    return `${peer.cidr}${peer.except.length > 0 ? ` except ${peer.except.join(", ")}` : ""}`;
  if (peer.kind === "names") return `the addresses of ${peer.patterns.join(" or ")}`;
  if (peer.kind === "pods")
    return `${selected("pods", peer.endpoints)} in ${namespaceWords(peer.namespaces)}`;
  if (selectsNodes(peer)) return selected("nodes", peer.endpoints);
  return `${selected("containers", peer.endpoints)} in ${peer.networks ? named("network", networkNameLabel, peer.networks) : `network ${network}`}`;
}

function namespaceWords(selector: LabelSelector): string {
  const clusters = selector.filter(({ key, operator }) => key === clusterLabel && operator !== "Exists");
  const namespaces = selector.filter(({ key }) => key !== clusterLabel);
  return `${named("namespace", networkNameLabel, namespaces)} of ${named("cluster", clusterLabel, clusters)}`;
}

/** Uses the names if the selector is only a list of them. */
function named(noun: string, nameLabel: string, selector: LabelSelector): string {
  const [only] = selector;
  const isByName = selector.length === 1 && only?.key === nameLabel && only.operator === "In";
  return isByName ? `${noun} ${only.values.join(" or ")}` : selected(`${noun}s`, selector);
}

function selected(nouns: string, selector: LabelSelector): string {
  return selector.length === 0 ? `all ${nouns}` : `${nouns} ${selector.map(requirementWords).join(" and ")}`;
}

function requirementWords({ key, operator, values }: LabelRequirement): string {
  const preposition = operator === "In" || operator === "Exists" ? "with" : "without";
  return `${preposition} ${values.length === 0 ? `label ${key}` : `${key}=${values.join("|")}`}`;
}

function portWords(port: PortRange | NamedPort): string {
  const name = port.protocol.toUpperCase();
  if ("name" in port) return `the pod's ${name} port "${port.name}"`;
  const { first, last } = port;
  if (first === allPorts.first && last === allPorts.last) return `all ${name} ports`;
  return `${name} ${first === last ? first : `${first}-${last}`}`;
}

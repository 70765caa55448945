/** Writes a policy for people: in words, and as the YAML that `readPolicies` reads. Pure. */
import * as yaml from "yaml";
import { printableLines } from "../base/files/index.ts";
import type { KubernetesPolicy } from "./kubernetes-form.ts";
import type { LabelRequirement, LabelSelector } from "./label-selector.ts";
import {
  allPorts,
  type NetworkPolicy,
  networkNameLabel,
  type PolicyPeer,
  type PolicyRule,
  type PortRange,
} from "./network-policy.ts";
import { selectsNodes } from "./peer-group.ts";

export interface PolicyWords {
  readonly selects: string;
  /** One sentence per rule, or one for a direction without rules. */
  readonly ingress: readonly string[];
  readonly egress: readonly string[];
}

export function policyWords({ network, endpoints, ingress, egress }: NetworkPolicy): PolicyWords {
  const sentences = (rules: readonly PolicyRule[] | undefined, preposition: string) => {
    if (!rules) return ["not restricted by this policy"];
    if (rules.length === 0) return ["allows nothing"];
    return rules.map(({ peers, ports }) => {
      const whom = peers.map((peer) => peerWords(network, peer)).join(`, and ${preposition} `);
      return `allows ${ports.map(portWords).join(", ") || "all traffic"} ${preposition} ${whom || "anywhere"}`;
    });
  };
  return {
    selects: peerWords(network, { kind: "endpoints", endpoints }),
    ingress: sentences(ingress, "from"),
    egress: sentences(egress, "to"),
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
  if (selectsNodes(peer)) return selected("nodes", peer.endpoints);
  return `${selected("containers", peer.endpoints)} in ${peer.networks ? networkWords(peer.networks) : `network ${network}`}`;
}

function networkWords(selector: LabelSelector): string {
  const [only] = selector;
  const isByName = selector.length === 1 && only?.key === networkNameLabel && only.operator === "In";
  return isByName ? `network ${only.values.join(" or ")}` : selected("networks", selector);
}

function selected(nouns: string, selector: LabelSelector): string {
  return selector.length === 0 ? `all ${nouns}` : `${nouns} ${selector.map(requirementWords).join(" and ")}`;
}

function requirementWords({ key, operator, values }: LabelRequirement): string {
  const preposition = operator === "In" || operator === "Exists" ? "with" : "without";
  return `${preposition} ${values.length === 0 ? `label ${key}` : `${key}=${values.join("|")}`}`;
}

function portWords({ protocol, first, last }: PortRange): string {
  const name = protocol.toUpperCase();
  if (first === allPorts.first && last === allPorts.last) return `all ${name} ports`;
  return `${name} ${first === last ? first : `${first}-${last}`}`;
}

/**
 * Finds the parts of a valid policy that cannot mean what they say. They are warnings and no errors: a network may get its
 * label later, and Docker's labels may contain any text.
 */
import { type KubernetesPolicy, policyOf } from "./kubernetes-form.ts";
import { type LabelRequirement, type LabelSelector, matchesLabels } from "./label-selector.ts";
import { isLabelKey, isLabelValue } from "./label-syntax.ts";
import {
  type LabelledNetwork,
  type NetworkPolicy,
  networkLabels,
  networkNameLabel,
  nodesLabel,
  nodesNetwork,
  type PolicyPeer,
} from "./network-policy.ts";
import { selectsNetwork, selectsNodes } from "./peer-group.ts";

interface KnownNetwork extends LabelledNetwork {
  /** Its `--policy`. */
  readonly policy: string;
}

/** Returns one sentence per finding, each with the policy's name, the place and the fix. */
export function policyWarnings(
  written: KubernetesPolicy,
  networks: readonly KnownNetwork[],
): readonly string[] {
  const policy = policyOf(written);
  const at = (place: string, warnings: readonly string[]) =>
    warnings.map((warning) => `policy ${policy.network}/${policy.name}, ${place}: ${warning}`);
  const found = at("spec.podSelector", containerWarnings(policy.endpoints));
  for (const [direction, type] of [
    ["ingress", "Ingress"],
    ["egress", "Egress"],
  ] as const) {
    if (!policy[direction] && written.spec[direction]?.length)
      found.push(...at(`spec.${direction}`, [`the rules have no effect; add ${type} to policyTypes`]));
    for (const [i, { peers }] of (policy[direction] ?? []).entries())
      for (const peer of peers)
        found.push(...at(`${direction} rule ${i + 1}`, peerWarnings(policy, peer, networks)));
  }
  return [...new Set(found)];
}

function peerWarnings(policy: NetworkPolicy, peer: PolicyPeer, networks: readonly KnownNetwork[]): string[] {
  if (peer.kind === "block") return [];
  if (selectsNodes(peer) && !selectsNetwork(policy.network, peer, nodesNetwork))
    return [`namespaceSelector selects no node; write only ${nodesLabel}: "true" in it`];
  const ofNetworks =
    peer.networks && !selectsNodes(peer) ? networkWarnings(policy.network, peer.networks, networks) : [];
  return [...ofNetworks, ...containerWarnings(peer.endpoints)];
}

/** Labels of containers stay on their nodes, so only the selector itself can be judged. */
function containerWarnings(selector: LabelSelector): string[] {
  return [...Map.groupBy(selector, ({ key }) => key)].flatMap(([key, requirements]) => {
    if (!isLabelKey(key)) return [`Kubernetes refuses the label name ${quote(key)}; check its spelling`];
    const odd = requirements.flatMap(({ values }) => values).find((value) => !isLabelValue(value));
    if (odd !== undefined)
      return [`label ${quote(key)} is compared with the literal text ${quote(odd)}; ${fixOfValue(odd)}`];
    return contradict(requirements)
      ? [`the requirements for label ${quote(key)} exclude each other, so no container matches; remove one`]
      : [];
  });
}

function fixOfValue(value: string): string {
  if (/\$[{(A-Z]|\{\{/.test(value)) return "fill in the template";
  if (value.includes("*")) return "use the operator Exists to match any value";
  if (value.includes(",")) return "use the operator In to match one of several values";
  return "check its spelling";
}

/** Whether requirements for one label hold for no value and not for its absence. */
function contradict(requirements: readonly LabelRequirement[]): boolean {
  const excluded = new Set(
    requirements.flatMap(({ operator, values }) => (operator === "NotIn" ? values : [])),
  );
  const [first, ...others] = requirements.filter(({ operator }) => operator === "In");
  const has = (sought: LabelRequirement["operator"]) =>
    requirements.some(({ operator }) => operator === sought);
  if (has("DoesNotExist")) return has("In") || has("Exists");
  if (!first) return false;
  const sets = others.map(({ values }) => new Set(values));
  return first.values.every((value) => excluded.has(value) || sets.some((set) => !set.has(value)));
}

function networkWarnings(own: string, selector: LabelSelector, networks: readonly KnownNetwork[]): string[] {
  const labels = networks.map(networkLabels);
  const idle = selector.flatMap((requirement) => {
    const { key, operator, values } = requirement;
    const present = new Set(labels.flatMap((each) => (Object.hasOwn(each, key) ? [each[key]] : [])));
    const missing = values.filter((value) => !present.has(value));
    if (present.size > 0 && missing.length === 0) return [];
    return [unknownLabel(key, missing[0], effectOf(operator, missing.length === values.length))];
  });
  if (idle.length > 0) return idle;
  const selected = networks.filter((_, i) => matchesLabels(selector, labels[i] ?? {}));
  if (selected.length === 0)
    return ["namespaceSelector selects no network; compare it with `heddle network ls`"];
  if (selected.some(({ name }) => name === own)) return [];
  const isOpen = ({ policy }: KnownNetwork) => policy === "open";
  const closed =
    networks.find((each) => each.name === own && !isOpen(each)) ??
    (selected.some(isOpen) ? undefined : selected[0]);
  return closed
    ? [
        `network ${closed.name} is ${closed.policy}, so namespaceSelector allows nothing; use networks with \`--policy open\``,
      ]
    : [];
}

function effectOf(operator: LabelRequirement["operator"], isWhollyUnknown: boolean): string {
  if (!isWhollyUnknown) return "";
  return `, so namespaceSelector ${operator === "In" || operator === "Exists" ? "selects" : "excludes"} none`;
}

function unknownLabel(key: string, value: string | undefined, effect: string): string {
  if (key === networkNameLabel) return `no network is named ${quote(value ?? "")}${effect}; correct the name`;
  const label = value === undefined ? key : `${key}=${value}`;
  return `no network has the label ${quote(label)}${effect}; correct it, or add it with \`heddle network update\``;
}

function quote(text: string): string {
  return JSON.stringify(text.length > 80 ? `${text.slice(0, 80)}…` : text);
}

/**
 * Finds the parts of a valid policy that cannot mean what they say. Commands refuse those that leave a container open. The
 * others are warnings: a network may get its label later, and Docker's labels may contain any text. Stored policies and
 * those of Kubernetes get only warnings.
 */
import { FabricError } from "../base/errors/index.ts";
import { type Isolation, reaches } from "../base/reach/index.ts";
import { dnsAnnotation } from "./annotations.ts";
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
  type PolicyRule,
} from "./network-policy.ts";
import { selectsNetwork, selectsNodes } from "./peer-group.ts";
import { defaultPodNetwork, isOfCluster, networkLabel } from "./pod.ts";
import { egressRulesOf, policyOf } from "./policy-of.ts";
import type { ListedPolicy } from "./stored-policy.ts";

interface KnownNetwork extends LabelledNetwork {
  /** Its `--policy`. */
  readonly policy: Isolation;
}

const checkSpelling = "check its spelling";

/** Returns one sentence per finding, each with the policy's name, the place and the fix. */
export function policyWarnings(written: ListedPolicy, networks: readonly KnownNetwork[]): readonly string[] {
  const policy = policyOf(written);
  const { problem, ignored } = written.origin ?? {};
  if (problem !== undefined)
    return [
      `policy ${policy.network}/${policy.name} is unreadable (${problem}), so it allows nothing; correct it with kubectl`,
    ];
  const found = [
    ...at(policy, "spec.podSelector", containerWarnings(policy.endpoints)),
    ...at(policy, "annotations", ignored === undefined ? [] : [`no effect of ${ignored}`]),
    ...idleRestrictions(written, policy),
  ];
  for (const direction of ["ingress", "egress"] as const)
    for (const [i, rule] of (policy[direction] ?? []).entries())
      found.push(
        ...at(policy, `${direction} rule ${i + 1}`, [
          ...rule.peers.flatMap((peer) => peerWarnings(policy, peer, networks)),
          ...portWarnings(policy, direction, rule),
          ...(direction === "egress" ? resolverWarnings(policy, rule) : []),
        ]),
      );
  return [...new Set(found)];
}

/** Refuses a policy that would not restrict what its author has written down. @throws POLICY_INVALID */
export function assertEffective(written: ListedPolicy): void {
  const policy = policyOf(written);
  const peers = [...(policy.ingress ?? []), ...(policy.egress ?? [])].flatMap((rule) => rule.peers);
  const excluded = peers
    .flatMap((peer) => ("endpoints" in peer ? peer.endpoints : []))
    .filter(({ operator }) => operator === "NotIn");
  const [mistake] = [
    ...at(policy, "spec.podSelector", selectorMistakes(policy.endpoints)),
    ...at(policy, "a rule with NotIn", selectorMistakes(excluded)),
    ...idleRestrictions(written, policy),
  ];
  if (mistake) throw new FabricError("POLICY_INVALID", `apply ${mistake}`);
}

function at({ network, name }: NetworkPolicy, place: string, warnings: readonly string[]): string[] {
  return warnings.map((warning) => `policy ${network}/${name}, ${place}: ${warning}`);
}

/** Finds what is written for a direction that `policyTypes` leaves open. */
function idleRestrictions(written: ListedPolicy, policy: NetworkPolicy): string[] {
  const idle = (place: string, what: string, type: string) =>
    at(policy, place, [`${what} no effect; add ${type} to policyTypes`]);
  const limitsDns = written.metadata.annotations?.[dnsAnnotation];
  return [
    ...(!policy.egress && limitsDns ? idle("annotations", `${dnsAnnotation} has`, "Egress") : []),
    ...(!policy.ingress && written.spec.ingress?.length
      ? idle("spec.ingress", "the rules have", "Ingress")
      : []),
    ...(!policy.egress && egressRulesOf(written).length
      ? idle("spec.egress", "the rules have", "Egress")
      : []),
  ];
}

/**
 * Warns if an enforced policy selects all containers of one in audit mode. That one could then only allow more, so it reports
 * nothing, and an operator would take the silence for a passed test.
 */
export function auditWarnings(policy: NetworkPolicy, all: readonly NetworkPolicy[]): readonly string[] {
  if (!policy.isAudit) return [];
  const required = new Set(policy.endpoints.map((each) => JSON.stringify(each)));
  const covering = all.filter(
    ({ network, isAudit, endpoints }) =>
      network === policy.network && !isAudit && endpoints.every((each) => required.has(JSON.stringify(each))),
  );
  return (["ingress", "egress"] as const).flatMap((direction) => {
    const enforced = policy[direction] && covering.find((each) => each[direction]);
    return enforced
      ? `policy ${policy.network}/${policy.name} reports no ${direction}, because ${enforced.name} already restricts it; enforcing it can only allow more connections`
      : [];
  });
}

/** Only the agent limits queries, and a container reaches it without a rule. */
function resolverWarnings({ limitsQueries }: NetworkPolicy, { peers, ports }: PolicyRule): string[] {
  const isDns = (port: PolicyRule["ports"][number]) => "first" in port && port.first <= 53 && 53 <= port.last;
  const isOpen = ports.some(isDns) || (ports.length === 0 && peers.length === 0);
  return limitsQueries && isOpen
    ? ["it allows port 53, where another resolver answers any name; remove that port"]
    : [];
}

function peerWarnings(policy: NetworkPolicy, peer: PolicyPeer, networks: readonly KnownNetwork[]): string[] {
  if (peer.kind === "names")
    return peer.patterns
      .filter((pattern) => pattern.endsWith(".cluster.local"))
      .map(
        (pattern) =>
          `${quote(pattern)} is a name inside Kubernetes, so it allows nothing; select its pods, or for an ExternalName Service allow the name that it points to`,
      );
  if (peer.kind === "block") return [];
  if (peer.kind === "pods")
    return [
      ...(isOfCluster(policy) ? [] : isolationWarnings(policy.network, networks)),
      ...containerWarnings(peer.endpoints),
    ];
  if (selectsNodes(peer) && !selectsNetwork(policy.network, peer, nodesNetwork))
    return [`namespaceSelector selects no node; write only ${nodesLabel}: "true" in it`];
  if (peer.networks?.some(({ key }) => key === networkLabel) && !isOfCluster(policy))
    return [`${networkLabel} names a network only in Kubernetes; write ${networkNameLabel} here`];
  const own = isOfCluster(policy) ? defaultPodNetwork : policy.network;
  const ofNetworks =
    peer.networks && !selectsNodes(peer) ? networkWarnings(own, peer.networks, networks) : [];
  return [...ofNetworks, ...containerWarnings(peer.endpoints)];
}

/** Warns of a named port unless the destination is a pod. */
function portWarnings(
  policy: NetworkPolicy,
  direction: "ingress" | "egress",
  { peers, ports }: PolicyRule,
): string[] {
  const kinds = new Set(direction === "egress" ? peers.map(({ kind }) => kind) : []);
  const hasPods = isOfCluster(policy) || policy.network === defaultPodNetwork;
  if (kinds.has("pods") || (hasPods && !kinds.has("endpoints") && !kinds.has("names"))) return [];
  return ports.flatMap((port) =>
    "name" in port
      ? [
          `only pods have named ports, so port ${quote(port.name)} allows no connection to a container; write its number`,
        ]
      : [],
  );
}

/** Warns if the isolation of networks keeps a network's containers and the pods apart. */
function isolationWarnings(own: string, networks: readonly KnownNetwork[]): string[] {
  const pods = networks.filter(({ name }) => name === defaultPodNetwork);
  return pods.length > 0 ? closedNetworkWarnings(own, pods, networks) : [];
}

/** The store has no labels of containers, so only the selector itself can be judged. */
function containerWarnings(selector: LabelSelector): string[] {
  return [...Map.groupBy(selector, ({ key }) => key)].flatMap(([key, requirements]) => {
    if (!isLabelKey(key)) return [`Kubernetes refuses the label name ${quote(key)}; ${checkSpelling}`];
    const odd = requirements.flatMap(({ values }) => values).find((value) => !isLabelValue(value));
    if (odd !== undefined)
      return [`label ${quote(key)} is compared with the literal text ${quote(odd)}; ${fixOfValue(odd)}`];
    return contradict(requirements)
      ? [`the requirements for label ${quote(key)} exclude each other, so no container matches; remove one`]
      : [];
  });
}

/** Leaves out a label that Kubernetes would refuse, but that a container may really have. */
function selectorMistakes(selector: LabelSelector): string[] {
  return containerWarnings(selector).filter((warning) => !warning.endsWith(checkSpelling));
}

function fixOfValue(value: string): string {
  if (/\$[{(A-Z]|\{\{/.test(value)) return "fill in the template";
  if (value.includes("*")) return "use the operator Exists to match any value";
  if (value.includes(",")) return "use the operator In to match one of several values";
  return checkSpelling;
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
  return closedNetworkWarnings(own, selected, networks);
}

function closedNetworkWarnings(
  own: string,
  selected: readonly KnownNetwork[],
  networks: readonly KnownNetwork[],
): string[] {
  if (selected.some(({ name }) => name === own)) return [];
  // A network that does not exist yet may become open.
  const mine = networks.find(({ name }) => name === own) ?? { name: own, policy: "open" };
  if (selected.some((other) => reaches(mine, other) || reaches(other, mine))) return [];
  const closed = mine.policy === "open" ? selected[0] : mine;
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

/**
 * The pure core of `heddle policy suggest` (docs/guides/policies.md#suggested-policies): one policy per chosen workload.
 *
 * - Every allowed flow of a selected container stays allowed, also when containers and names get other addresses, and
 *   when the kernel chooses other ports.
 * - So does every lookup. Both are replayed against the result, and whatever it refuses is a gap.
 * - No rule, peer or port can be left out, except in the ranges of ephemeral-ports.ts.
 * - No refused flow has a part in it, and a flow without a port has one only on request.
 */
import type { Flow, LabelledContainer } from "../../../api/index.ts";
import { count } from "../../../base/text/index.ts";
import { type KubernetesPolicy, type Labels, policyRulesBytesMax } from "../../../policy/index.ts";
import {
  type Contact,
  type Contacts,
  contactsOf,
  flowText,
  isVisibleContainer,
  type Judge,
  undirectedFlows,
} from "./contacts.ts";
import { rangeRemarks, withRanges } from "./ephemeral-ports.ts";
import { type QueryLimit, queryLimitOf } from "./lookups.ts";
import { type Peer, peersOf } from "./peers.ts";
import { refusedInReplay } from "./replay.ts";
import { lookupRules, type Rule, randomPortsComments, rulesOf } from "./rules.ts";
import { type Subject, weakSpots } from "./weak-spots.ts";
import { labelOf, listed, selectorOf, type Workload, workloadKey } from "./workloads.ts";

/** A container must meet all conditions that are given. */
export interface Choice {
  readonly network?: string | undefined;
  readonly labels: Labels;
  /** Empty: any name. */
  readonly names: readonly string[];
  /** A flow without a port, such as a ping, opens all ports to its peer. */
  readonly admitsPortless?: boolean | undefined;
}

export interface Comment {
  /** Leads to a peer in the policy; empty for the whole policy. */
  readonly path: readonly (string | number)[];
  readonly text: string;
}

export interface SuggestedPolicy {
  readonly policy: KubernetesPolicy;
  readonly comments: readonly Comment[];
}

export interface Suggestion {
  readonly policies: readonly SuggestedPolicy[];
  /** Why the policies may refuse something that the chosen containers did. */
  readonly gaps: readonly string[];
  /** Weaknesses that refuse nothing of what the containers did. */
  readonly notes: readonly string[];
}

type DirectedRule = Rule & { readonly direction: Contact["direction"] };

/** The parts of one workload's policy. */
interface Draft extends Subject {
  readonly peers: Readonly<Record<Contact["direction"], readonly Peer[]>>;
  readonly queries: QueryLimit;
}

/** Leaves room for a number. */
const nameCharsMax = 240;

export function isChosen(container: LabelledContainer, { network, labels, names }: Choice): boolean {
  return (
    (network === undefined || container.network === network) &&
    (names.length === 0 || names.includes(container.name)) &&
    Object.entries(labels).every(([key, value]) => labelOf(container.labels, key) === value)
  );
}

export function suggestPolicies(
  containers: readonly LabelledContainer[],
  flows: readonly Flow[],
  choice: Choice,
  isClosed?: Judge,
): Suggestion {
  const contacts = withRanges(contactsOf(containers, flows, choice.admitsPortless, isClosed));
  const chosen = contacts.workloads.filter(({ members }) => members.some((each) => isChosen(each, choice)));
  const isActive = (workload: Workload) =>
    workload.members.some(({ hasEnded }) => !hasEnded) || (contacts.admitted.get(workload) ?? []).length > 0;
  const subjects = chosen.filter((workload) => !workload.pod && isActive(workload));
  const taken = new Set<string>();
  const twins = Map.groupBy(containers, workloadKey);
  const drafts = subjects.map((workload) =>
    draftOf(workload, twins.get(workloadKey(workload)) ?? [], contacts),
  );
  const policies = drafts.flatMap((draft) => policiesOf(draft, contacts, choice, taken));

  const pods = chosen.flatMap(({ pod, members }) => (pod ? members.map(({ name }) => name) : []));
  const isWhole = choice.names.length === 0 && Object.keys(choice.labels).length === 0;
  const unknown = [
    ...contacts.unknown.filter(({ network }) => isWhole && network === choice.network),
    ...subjects
      .flatMap((workload) => contacts.admitted.get(workload) ?? [])
      .flatMap(({ end, peer }) => (isVisibleContainer(end) && !peer ? end : [])),
  ].map(({ container, address }) => container ?? address);
  const portless = portlessText(subjects.flatMap((workload) => contacts.portless.get(workload) ?? []));
  const refused = refusedInReplay(
    policies.map(({ policy }) => policy),
    contacts,
  );
  const undirected = undirectedFlows(drafts.flatMap((draft) => draft.contacts)).map(flowText);
  const gaps = [
    pods.length > 0 && `pods get no policy here, because Kubernetes owns theirs: ${listed(pods)}`,
    unknown.length > 0 && `the labels of these containers are unknown: ${listed(unknown)}`,
    portless && `not admitted: ${portless}`,
    undirected.length > 0 &&
      `no handshake has shown the direction of ${listed(undirected)}; restart the client, and watch again`,
    refused.length > 0 && `the policies would refuse ${listed(refused)}; add a rule for each`,
    ...weakSpots(drafts),
  ];
  return { policies, gaps: gaps.filter((gap) => gap !== false), notes: notesOn(drafts) };
}

function draftOf(
  workload: Workload,
  twins: readonly LabelledContainer[],
  { admitted, workloads }: Contacts,
): Draft {
  const contacts = admitted.get(workload) ?? [];
  const towards = (direction: Contact["direction"]) =>
    peersOf(
      workload.network,
      contacts.filter((contact) => contact.direction === direction),
      workloads,
    );
  const peers = { ingress: towards("ingress"), egress: towards("egress") };
  const byAddress = [...peers.ingress, ...peers.egress].flatMap((peer) =>
    peer.written.ipBlock ? peer.contacts : [],
  );
  return { workload, contacts, peers, byAddress, queries: queryLimitOf(workload, twins, contacts) };
}

function notesOn(drafts: readonly Draft[]): readonly string[] {
  const nameOf = ({ workload }: Draft) => listed(workload.members.map(({ name }) => name));
  const hasRandomPorts = ({ contacts }: Peer) => randomPortsComments(contacts).length > 0;
  const random = drafts.filter(({ peers }) => [...peers.ingress, ...peers.egress].some(hasRandomPorts));
  return [
    ...drafts.flatMap((draft) =>
      draft.queries.obstacle
        ? `the DNS queries of ${nameOf(draft)} are not limited, because ${draft.queries.obstacle}`
        : [],
    ),
    ...random.map(
      (draft) => `the policy of ${nameOf(draft)} lists ports that may be random; see its comments`,
    ),
  ];
}

/** Returns false if none of the contacts needs a rule. */
function portlessText(contacts: readonly Contact[]): string | false {
  const texts = contacts.filter(({ isOwnNode }) => !isOwnNode).map(({ flow }) => flowText(flow));
  return (
    texts.length > 0 &&
    `${listed(texts)}; only a rule for all ports can allow that, and --portless writes one`
  );
}

/** Policies add up, so rules that exceed the size of one continue in another. */
function policiesOf(draft: Draft, contacts: Contacts, choice: Choice, taken: Set<string>): SuggestedPolicy[] {
  const { workload, peers, queries } = draft;
  const { network } = workload;
  const rules: readonly DirectedRule[] = [
    ...rulesOf(peers.ingress).map((rule) => ({ ...rule, direction: "ingress" as const })),
    ...[...rulesOf(peers.egress), ...lookupRules(queries.names)].map((rule) => ({
      ...rule,
      direction: "egress" as const,
    })),
  ];
  const podSelector = selectorOf(workload, contacts.workloads);
  const remarks = remarksOn(draft, contacts, choice);
  const values = Object.values(podSelector.matchLabels ?? {});
  const [role = "unlabelled", ...qualifiers] = values;
  const name = [role, ...qualifiers.filter((value) => value !== network && value !== "default")].join("-");
  return bySize(rules).map((part) => {
    const inward = part.filter(({ direction }) => direction === "ingress");
    const outward = part.filter(({ direction }) => direction === "egress");
    const written = (peers: Rule["peers"]) => peers.map((peer) => peer.written);
    const limited = (ports: Rule["ports"]) => ports.length > 0 && { ports: [...ports] };
    const policy: KubernetesPolicy = {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: {
        name: freeName(network, name, taken),
        namespace: network,
        ...(!queries.obstacle && { annotations: { "heddle.io/dns": "allowed-names" } }),
      },
      spec: {
        podSelector,
        policyTypes: ["Ingress", "Egress"],
        ingress: inward.map(({ peers, ports }) => ({ from: written(peers), ...limited(ports) })),
        egress: outward.map(({ peers, ports }) => ({ to: written(peers), ...limited(ports) })),
      },
    };
    const comments = [
      ...remarks.map((text) => ({ path: [], text })),
      ...peerComments(inward, "ingress", "from"),
      ...peerComments(outward, "egress", "to"),
    ];
    return { policy, comments };
  });
}

function remarksOn(
  { workload, contacts, queries }: Draft,
  { refused, portless, workloads }: Contacts,
  choice: Choice,
): readonly string[] {
  const { members, identity, network } = workload;
  const names = (isWanted: boolean) =>
    members.filter((each) => isChosen(each, choice) === isWanted).map(({ name }) => name);
  const older = members.filter(({ lookups }) => lookups?.isOlderThanAgent).map(({ name }) => name);
  const services = contacts.flatMap(
    ({ direction, flow: { via } }) => (direction === "egress" && via?.service) || [],
  );
  const refusals = refused.get(workload)?.length ?? 0;
  const leftOut = portlessText(portless.get(workload) ?? []);
  const hasPods = workloads.some((each) => each.pod && each.network === network);
  const remarks = [
    [`For ${listed(names(true))}.`, ...rangeRemarks(contacts)].join(" "),
    names(false).length > 0 &&
      `It also selects ${listed(names(false))}, with the same stable labels; those flows are included.`,
    identity.length === 0 &&
      `Without a stable label, it also selects ${hasPods ? "the pods and " : ""}future containers of the network.`,
    identity.includes("K8S_POD_NAME") &&
      "It selects by the container's name, which the next container must have too.",
    contacts.length === 0 &&
      queries.names.length === 0 &&
      `No allowed flow${leftOut ? " with a port" : ""} was seen, so it admits only the container's own node.`,
    services.length > 0 &&
      `Behind the service address of ${listed(services)}, only instances like those seen are admitted.`,
    queries.obstacle !== undefined && `DNS queries are not limited, because ${queries.obstacle}.`,
    !queries.obstacle &&
      older.length > 0 &&
      `Lookups of ${listed(older)} from before the agent's start are not known.`,
    leftOut && `Not admitted: ${leftOut}.`,
    refusals > 0 && `Left out: ${count(refusals, "flow")} that the fabric refused, or would refuse now.`,
  ];
  return remarks.filter((remark) => remark !== false);
}

function peerComments(rules: readonly Rule[], direction: string, field: string): readonly Comment[] {
  return rules.flatMap(({ peers }, rule) =>
    peers.flatMap(({ comments }, peer) =>
      comments.map((text) => ({ path: ["spec", direction, rule, field, peer], text })),
    ),
  );
}

function bySize(rules: readonly DirectedRule[]): readonly (readonly DirectedRule[])[] {
  const parts: DirectedRule[][] = [[]];
  let bytes = 0;
  for (const rule of rules) {
    const size = JSON.stringify([rule.peers.map(({ written }) => written), rule.ports]).length;
    if (bytes > 0 && bytes + size > policyRulesBytesMax / 2) {
      parts.push([]);
      bytes = 0;
    }
    bytes += size;
    parts.at(-1)?.push(rule);
  }
  return parts;
}

function freeName(network: string, wanted: string, taken: Set<string>): string {
  const words = wanted
    .toLowerCase()
    .slice(0, nameCharsMax)
    .match(/[a-z\d]+/g) ?? ["unnamed"];
  let name = words.join("-");
  for (let number = 2; taken.has(`${network}/${name}`); number++) name = [...words, number].join("-");
  taken.add(`${network}/${name}`);
  return name;
}

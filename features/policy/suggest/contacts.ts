/** Finds what the policies of each workload must admit: the flows that were allowed, seen from either end. Pure. */
import type { Flow, FlowEnd, LabelledContainer } from "../../../api/index.ts";
import { type Workload, workloadsOf } from "./workloads.ts";

export type PortRange = NonNullable<LabelledContainer["portRange"]>;

export interface Contact {
  readonly direction: "ingress" | "egress";
  readonly flow: Flow;
  /** The other end. */
  readonly end: FlowEnd;
  /** Absent unless that end is a container whose labels are known. */
  readonly peer?: Workload;
  /** A container and its own node need no rule. */
  readonly isOwnNode: boolean;
  /** The next run has another port of this range. */
  readonly range?: PortRange;
  /** The next run may have another port, but no range is written. */
  readonly isDoubtful?: true;
  /** Only the opposite direction was seen. */
  readonly isMirrored?: true;
}

export interface Contacts {
  /** Without those that have ended and had no flow. */
  readonly workloads: readonly Workload[];
  readonly admitted: ReadonlyMap<Workload, readonly Contact[]>;
  /** Flows that were refused, or that the current policies refuse. */
  readonly refused: ReadonlyMap<Workload, readonly Contact[]>;
  /** Allowed flows that are left out, because only a rule for all ports can admit them. */
  readonly portless: ReadonlyMap<Workload, readonly Contact[]>;
  /** Containers with an allowed flow and unknown labels. */
  readonly unknown: readonly FlowEnd[];
}

/** Whether the enforced policies refuse a contact. */
export type Judge = (workload: Workload, contact: Contact) => boolean;

/** A flow and the lease of its container may have the times of two nodes. */
const clockToleranceMs = 5000;

/** Nodes cannot judge the flows of containers that have ended, so `isClosed` is asked about those. */
export function contactsOf(
  containers: readonly LabelledContainer[],
  flows: readonly Flow[],
  admitsPortless = false,
  isClosed: Judge = () => false,
): Contacts {
  const used = new Set(flows.flatMap(({ from, to }) => [from.address, to.address]));
  const workloads = workloadsOf(
    containers.filter(({ hasEnded, addresses }) => !hasEnded || addresses.some((ip) => used.has(ip))),
  );
  const workloadAt = workloadFinder(workloads);
  const endedAt = new Set(containers.flatMap(({ hasEnded, addresses }) => (hasEnded ? addresses : [])));
  const isRefused = refusalFinder(flows);
  const halves = new Set(flows.filter(({ to }) => to.kind === "node").map((flow) => endsOf(flow)));
  // The client's node sees the published port of another node, and not the container behind it.
  const hasHalf = (flow: Flow) =>
    flow.via && flow.from.node !== flow.to.node && halves.has(endsOf(flow, flow.via));
  const admitted = new Map(workloads.map((workload) => [workload, [] as Contact[]]));
  const refused = new Map(workloads.map((workload) => [workload, [] as Contact[]]));
  const portless = new Map(workloads.map((workload) => [workload, [] as Contact[]]));
  // No rule can name port 0 either.
  const listOf = (flow: Flow) =>
    isRefused(flow) ? refused : flow.port || admitsPortless ? admitted : portless;
  const add = (direction: Contact["direction"], flow: Flow, own: FlowEnd, end: FlowEnd) => {
    const workload = workloadAt(own, flow);
    if (!workload) return;
    const peer = workloadAt(end, flow);
    const isOwnNode = end.kind === "node" && end.node === own.node;
    const contact = { direction, flow, end, isOwnNode, ...(peer && { peer }) };
    const hasEnded = endedAt.has(own.address) || endedAt.has(end.address);
    (hasEnded && isClosed(workload, contact) ? refused : listOf(flow)).get(workload)?.push(contact);
  };
  for (const flow of flows.filter(({ from, to }) => from.address !== to.address)) {
    add("ingress", flow, flow.to, flow.from);
    if (!hasHalf(flow)) add("egress", flow, flow.from, flow.to);
  }
  const unknown = flows
    .filter((flow) => listOf(flow) === admitted)
    .flatMap((flow) =>
      [flow.from, flow.to].filter((end) => isVisibleContainer(end) && !workloadAt(end, flow)),
    );
  return { workloads, admitted, refused, portless, unknown };
}

/** A tenant sees only the address and the network of a container in a shared network. */
export function isInSharedNetwork({ kind, node, network }: FlowEnd): boolean {
  return kind === "container" && node === undefined && network !== undefined;
}

export function isVisibleContainer(end: FlowEnd): boolean {
  return end.kind === "container" && !isInSharedNetwork(end);
}

/** Returns the flows whose direction no handshake has shown. */
export function undirectedFlows(contacts: readonly Contact[]): readonly Flow[] {
  const flows = contacts.filter(({ isOwnNode }) => !isOwnNode).map(({ flow }) => flow);
  const seen = new Set(flows.filter(({ isPickedUp }) => !isPickedUp).map((flow) => endsOf(flow)));
  return flows.filter((flow) => !seen.has(endsOf(flow)));
}

/**
 * Docker names a container after its first packets, and may rename it. So an address with one holder is enough, unless
 * that got it after the flow. An address whose block was returned looks like an outside one.
 */
function workloadFinder(workloads: readonly Workload[]): (end: FlowEnd, flow: Flow) => Workload | undefined {
  const holders = Map.groupBy(
    workloads.flatMap((workload) =>
      workload.members.flatMap(({ name, addresses, startedAtMs = 0 }) =>
        addresses.map((address) => ({ address, name, startedAtMs, workload })),
      ),
    ),
    ({ address }) => address,
  );
  return ({ kind, address, container }, { atMs }) => {
    const here = kind === "node" ? [] : (holders.get(address) ?? []);
    const earlier = here.filter(({ startedAtMs }) => startedAtMs <= atMs + clockToleranceMs);
    const only = earlier.every(({ workload }) => workload === earlier[0]?.workload) ? earlier[0] : undefined;
    return (here.find(({ name }) => name === container) ?? only)?.workload;
  };
}

/** Conntrack and audit records still list a connection after a policy has closed its way. Admitting it would open that way again. */
function refusalFinder(flows: readonly Flow[]): (flow: Flow) => boolean {
  const byPolicy = flows.filter(({ verdict, rule, reason }) =>
    verdict === "allowed" ? reason !== undefined : rule === "ingress" || rule === "egress",
  );
  const refusals = Map.groupBy(byPolicy, (flow) => endsOf(flow));
  return (flow) =>
    flow.verdict === "refused" ||
    flow.reason !== undefined ||
    (refusals.get(endsOf(flow)) ?? []).some(({ atMs }) => atMs >= flow.atMs);
}

function endsOf(flow: Flow, { address, port } = { address: flow.to.address, port: flow.port }): string {
  return `${flow.protocol} ${flow.from.address} ${address} ${port}`;
}

/** Returns words such as `tcp port 80 from web-1 to db-1`. */
export function flowText({ protocol, port, from, to }: Flow): string {
  const nameOf = ({ container, names, address }: FlowEnd) => container ?? names?.[0] ?? address;
  const kind = port === undefined ? protocol.replace(/^\d/, "protocol $&") : `${protocol} port ${port}`;
  return `${kind} from ${nameOf(from)} to ${nameOf(to)}`;
}

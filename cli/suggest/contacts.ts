/** Finds what the policies of each workload must admit: the flows that were allowed, seen from either end. Pure. */
import type { Flow, FlowEnd, LabelledContainer } from "../../api/index.ts";
import { type Workload, workloadsOf } from "./workloads.ts";

export interface Contact {
  readonly direction: "ingress" | "egress";
  readonly flow: Flow;
  /** The other end. */
  readonly end: FlowEnd;
  /** Absent unless that end is a container whose labels are known. */
  readonly peer?: Workload;
  /** A container and its own node need no rule. */
  readonly isOwnNode: boolean;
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

export function contactsOf(
  containers: readonly LabelledContainer[],
  flows: readonly Flow[],
  admitsPortless = false,
): Contacts {
  const used = new Set(flows.flatMap(({ from, to }) => [from.address, to.address]));
  const workloads = workloadsOf(
    containers.filter(({ hasEnded, addresses }) => !hasEnded || addresses.some((ip) => used.has(ip))),
  );
  const workloadAt = workloadFinder(workloads);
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
    const workload = workloadAt(own);
    if (!workload) return;
    const peer = workloadAt(end);
    const isOwnNode = end.kind === "node" && end.node === own.node;
    listOf(flow)
      .get(workload)
      ?.push({ direction, flow, end, isOwnNode, ...(peer && { peer }) });
  };
  for (const flow of flows.filter(({ from, to }) => from.address !== to.address)) {
    add("ingress", flow, flow.to, flow.from);
    if (!hasHalf(flow)) add("egress", flow, flow.from, flow.to);
  }
  const unknown = flows
    .flatMap((flow) => (listOf(flow) === admitted ? [flow.from, flow.to] : []))
    .filter((end) => end.kind === "container" && !workloadAt(end));
  return { workloads, admitted, refused, portless, unknown };
}

/** Returns the flows whose direction no handshake has shown. */
export function undirectedFlows(contacts: readonly Contact[]): readonly Flow[] {
  const flows = contacts.filter(({ isOwnNode }) => !isOwnNode).map(({ flow }) => flow);
  const seen = new Set(flows.filter(({ isPickedUp }) => !isPickedUp).map((flow) => endsOf(flow)));
  return flows.filter((flow) => !seen.has(endsOf(flow)));
}

/** Docker names a container after its first packets, and may rename it. So an address with one holder is enough. */
function workloadFinder(workloads: readonly Workload[]): (end: FlowEnd) => Workload | undefined {
  const holders = Map.groupBy(
    workloads.flatMap((workload) =>
      workload.members.flatMap(({ name, addresses }) =>
        addresses.map((address) => ({ address, name, workload })),
      ),
    ),
    ({ address }) => address,
  );
  return ({ kind, address, container }) => {
    const here = kind === "container" ? (holders.get(address) ?? []) : [];
    const only = here.every(({ workload }) => workload === here[0]?.workload) ? here[0] : undefined;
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

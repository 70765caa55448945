/** Reads one side of a connection on this node: the facts from which hops are judged. */

import { familyOf, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import type { ExplainQuestion, Explanation } from "../../../dns/index.ts";
import type { HostView } from "../../../host/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import {
  backendOf,
  hasSegment,
  type PublishedPort,
  type Reconciler,
  vxlanOverheadBytes,
} from "../../../overlay/index.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";
import { isFabricTarget } from "./admission.ts";
import { type BackendSources, readBackendPath, tunnelFacts } from "./backend-path.ts";
import { endAt, nodeEnd } from "./ends.ts";
import type { SideFacts, TraceEnd } from "./facts.ts";
import { type ContainerSources, type FoundContainer, facing, findContainer } from "./find-container.ts";
import { readFirewalls } from "./firewalls.ts";
import { readInterface } from "./interface.ts";
import { hasAnswer, type LiveQuestion, type Probes, readLive, traceProbeMs } from "./live.ts";
import { readName, targetOf } from "./name.ts";
import { chosenRoute } from "./path.ts";
import type { AsyncPolicyJudge, PolicyJudge, PolicyParty } from "./policy.ts";
import { readService, type ServiceSources } from "./service.ts";

export interface SideSources extends ContainerSources, BackendSources, ServiceSources {
  readonly node: string;
  readonly kernel: Kernel;
  readonly host: HostView;
  readonly view: () => FabricView;
  readonly reconciler: Pick<Reconciler, "compare" | "check">;
  readonly vxlanPort: number;
  readonly explain: (question: ExplainQuestion) => Promise<Explanation>;
  readonly judges: readonly (PolicyJudge | AsyncPolicyJudge)[];
  readonly probes: Probes;
}

export interface Sender {
  /** Absent for the node itself. */
  readonly container?: FoundContainer | undefined;
  readonly address: Ip;
  /** Probes may also go to this host itself and out of the fabric. */
  readonly mayProbeHosts: boolean;
}

/** Looks up the target, sends the probes, and reads the path that they took. */
export async function readSender(
  sources: SideSources,
  { container, address, mayProbeHosts }: Sender,
  to: string,
  requestedPort: number | undefined,
): Promise<SideFacts> {
  const { node, kernel, view, probes, reconciler } = sources;
  if (!container && !(await isOwnAddress(kernel, address)))
    return { side: "sender", own: endAt(address, view()), policies: [], firewalls: [] };
  const target = await behindService(sources, await findTarget(sources, address, to), requestedPort);
  const { end: other, port, service } = target;
  const found = container && facing(container, other ?? { address });
  const own: TraceEnd = found
    ? {
        kind: "container",
        address: found.address,
        node,
        container: container.name,
        network: found.own.network,
      }
    : await sendingNode(sources, address, other);
  const facts = found && (await readInterface(sources, found.own));
  const common = {
    side: "sender" as const,
    own,
    ...(target.name && { name: target.name }),
    ...(service && { service }),
    ...(facts && { interface: facts }),
  };
  if (!other) return { ...common, policies: [], firewalls: [] };
  const mayProbe =
    mayProbeHosts || (isFabricTarget(other, node, view()) && !(await isOwnAddress(kernel, other.address)));
  const question = { to: other.address, port, service, netns: found?.own.netns };
  const live = mayProbe
    ? await readLive({ ...question, ...sizesAndUnderlay(sources, own, other, facts?.mtu) }, probes)
    : undefined;
  const compared = await reconciler.compare();
  const path = await readBackendPath(sources, { own, other, link: found?.own.link, compared });
  const isSilent = live !== undefined && !hasAnswer(live.result);
  const { masquerade = false } = view().networks.get(own.network ?? "") ?? {};
  const isMasqueraded = masquerade && path.kind === "outside" && path.source !== undefined;
  return {
    ...common,
    other,
    ...(port !== undefined && { port }),
    policies: await decide(sources, "sender", own, other, port),
    path,
    ...(isMasqueraded && { masqueradedAs: path.source }),
    firewalls: isSilent
      ? await readFirewalls(sources, { side: "sender", own, other, path, port, link: found?.own.link })
      : [],
    ...(live ? { live } : { isProbeForbidden: true }),
  };
}

/** Linux chooses the source of a node's own packets by the route. Towards containers it is often an address of a pool. */
async function sendingNode(
  { node, kernel, view }: SideSources,
  named: Ip,
  other: TraceEnd | undefined,
): Promise<TraceEnd> {
  const address = (other && (await chosenRoute(kernel, other.address))?.source) ?? named;
  const { network } = endAt(address, view());
  return { kind: "node", address, node, ...(network !== undefined && { network }) };
}

function sizesAndUnderlay(
  sources: SideSources,
  own: TraceEnd,
  other: TraceEnd,
  interfaceMtu: number | undefined,
): Pick<LiveQuestion, "mtu" | "underlay" | "underlayBytes"> {
  const { probed, isEncrypted } = tunnelFacts(sources, own, other);
  const isFar = probed?.way === "wireguard" || probed?.way === "relay";
  const tunnelMtu = isFar || isEncrypted ? probed?.wireguard?.mtu : undefined;
  const mtu = interfaceMtu && Math.min(interfaceMtu, tunnelMtu ?? interfaceMtu);
  const isNear = other.node !== undefined && other.node !== sources.node && !isFar;
  const underlay = isNear ? nodeEnd(other.node, sources.view())?.address : undefined;
  if (!mtu || underlay === undefined || isEncrypted) return { mtu, underlay };
  const { backend = "" } = sources.view().networks.get(other.network ?? "") ?? {};
  const isTunnelled =
    hasSegment({ backend }) || (backendOf({ backend })?.usesVxlan && probed?.way !== "direct");
  const headerBytes = isTunnelled ? vxlanOverheadBytes([underlay]) : 0;
  return { mtu, underlay, underlayBytes: mtu + headerBytes };
}

export interface ReceiverQuestion {
  readonly own: TraceEnd;
  readonly other: TraceEnd;
  readonly port?: number | undefined;
  /** The sender got no answer. */
  readonly isSilent: boolean;
}

export async function readReceiver(sources: SideSources, question: ReceiverQuestion): Promise<SideFacts> {
  const { own: target, other, port, isSilent } = question;
  const { node, kernel, probes, reconciler } = sources;
  const container = await findContainer(target.address, sources);
  const [found] = container?.interfaces ?? [];
  const isNode = target.kind === "node" || (await isOwnAddress(kernel, target.address));
  const own: TraceEnd = found
    ? {
        ...target,
        kind: "container",
        node,
        container: container?.name ?? target.address,
        network: found.network,
      }
    : { ...target, kind: isNode ? "node" : target.kind, node };
  const facts = found && (await readInterface(sources, found));
  const compared = await reconciler.compare();
  const path = await readBackendPath(sources, { own, other, link: found?.link, compared });
  const published =
    own.kind === "node" && port !== undefined
      ? compared?.published.find((each) => isPublished(each, own.address, port))
      : undefined;
  const localEcho =
    isSilent && found ? await probes.echo({ to: own.address, timeoutMs: traceProbeMs }) : undefined;
  return {
    side: "receiver",
    own,
    other,
    ...(port !== undefined && { port }),
    ...(facts && { interface: facts }),
    policies: await decide(sources, "receiver", other, own, port),
    path,
    ...(published && { published }),
    firewalls: isSilent
      ? await readFirewalls(sources, { side: "receiver", own, other, path, port, link: found?.link })
      : [],
    ...(localEcho && { localEcho }),
  };
}

interface Target {
  readonly end?: TraceEnd;
  readonly port?: number | undefined;
  readonly name?: SideFacts["name"];
  readonly service?: SideFacts["service"];
}

/** Replaces a service address with its first instance, and chooses the port. */
async function behindService(
  sources: SideSources,
  target: Target,
  requestedPort: number | undefined,
): Promise<Target> {
  const { end, name } = target;
  const service = end && (await readService(sources, end.address, requestedPort));
  if (!service) return { ...target, port: requestedPort ?? target.port };
  const [first] = service.instances;
  return { name, service, ...(first && { end: endAt(first.ip, sources.view()), port: first.port }) };
}

/** A container of this node, another node, an address, or a name as DNS answers it to the sender. */
async function findTarget(sources: SideSources, client: Ip, to: string): Promise<Target> {
  const { node, view, explain } = sources;
  const container = await findContainer(to, sources);
  const found = container && facing(container, { address: client, network: endAt(client, view()).network });
  if (container && found) {
    const { address, own } = found;
    return { end: { kind: "container", address, node, container: container.name, network: own.network } };
  }
  const other = nodeEnd(to, view());
  if (other) return { end: other };
  if (isIp(to)) return { end: endAt(parseIp(to), view()) };
  const name = await readName(to, client, explain);
  const target = targetOf(name);
  return { name, ...(target && { ...target, end: endAt(target.ip, view()) }) };
}

/** The node itself has addresses of the fabric, too. */
async function isOwnAddress(kernel: Kernel, address: Ip): Promise<boolean> {
  return (await kernel.addresses()).some(({ ip }) => ip === address);
}

function isPublished({ protocol, hostPort, hostIp, ip }: PublishedPort, address: Ip, port: number): boolean {
  const isOfAddress = hostIp === undefined ? familyOf(ip) === familyOf(address) : hostIp === address;
  return protocol === "tcp" && hostPort === port && isOfAddress;
}

async function decide(
  { judges, view }: SideSources,
  side: SideFacts["side"],
  from: TraceEnd,
  to: TraceEnd,
  port: number | undefined,
): Promise<SideFacts["policies"]> {
  const party = ({ kind, address: ip, node, network = "" }: TraceEnd): PolicyParty => {
    const known = view().networks.get(network);
    return { kind, ip, ...(node !== undefined && { node }), ...(known && { network: known }) };
  };
  const question = { side, from: party(from), to: party(to), ...(port !== undefined && { port }) };
  const decisions = await Promise.all(judges.map(async (judge) => judge(question)));
  return decisions.filter((decision) => decision !== undefined);
}

/** Reads one side of a connection on this node: the facts from which hops are judged. */

import { familyOf, type Ip } from "../../base/addr/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import type { HostView } from "../../host/index.ts";
import { chosenRoute, type Kernel } from "../../kernel/index.ts";
import {
  backendOf,
  hasSegment,
  type PublishedPort,
  type Reconciler,
  vxlanOverheadBytes,
} from "../../overlay/index.ts";
import type { RouteOf } from "../routes/agent/route-of.ts";
import { isFabricTarget, traceLimits } from "./admission.ts";
import { type BackendSources, readBackendPath, tunnelFacts } from "./backend-path.ts";
import { endAt, nodeEnd } from "./ends.ts";
import type { InstanceFacts, SideFacts, TraceEnd } from "./facts.ts";
import { type FoundContainer, facing, findContainer } from "./find-container.ts";
import { type FirewallSources, readFirewalls } from "./firewalls.ts";
import { type InterfaceSources, readInterface } from "./interface.ts";
import {
  hasAnswer,
  type LiveQuestion,
  losesPackets,
  type Probes,
  readLive,
  sendBurst,
  traceProbeMs,
} from "./live.ts";
import type { AsyncPolicyJudge, PolicyJudge, PolicyParty, PolicyQuestion } from "./policy.ts";
import { findTarget, type TargetSources } from "./target.ts";

export interface SideSources
  extends Pick<FirewallSources, "conntrackRefusal">,
    TargetSources,
    BackendSources,
    Pick<InterfaceSources, "peers"> {
  readonly node: string;
  readonly kernel: Kernel;
  readonly host: HostView;
  readonly view: () => FabricView;
  readonly reconciler: Pick<Reconciler, "compare" | "check">;
  readonly vxlanPort: number;
  readonly judges: readonly (PolicyJudge | AsyncPolicyJudge)[];
  readonly probes: Probes;
  /** `source` is undefined for the node itself. */
  readonly routeOf?: (source: Ip | undefined, destination: Ip) => RouteOf | undefined;
  /** The node sends no probe in a container's place, because its own packets pass the isolation of networks. */
  readonly probesOnlyFromContainers?: true;
  /** Returns why this node's knowledge of the fabric may be out of date. */
  readonly whyOutdated: () => string | undefined;
}

export interface Sender {
  /** Absent for the node itself. */
  readonly container?: FoundContainer | undefined;
  readonly address: Ip;
  /** Probes may also go to this host itself and out of the fabric. */
  readonly mayProbeHosts: boolean;
}

/** Looks up the target, probes each of its instances, and reads the path to the first one that loses packets. */
export async function readSender(
  sources: SideSources,
  sender: Sender,
  to: string,
  requestedPort: number | undefined,
): Promise<SideFacts> {
  const { container, address } = sender;
  const { node, kernel, view, probes, reconciler } = sources;
  const outdated = sources.whyOutdated();
  if (!container && !(await isOwnAddress(kernel, address)))
    return { side: "sender", own: endAt(address, view()), outdated, policies: [], firewalls: [] };
  const network = container && endAt(address, view()).network;
  const { places, name, service } = await findTarget(sources, address, to, requestedPort, network);
  const found = container && facing(container, places[0]?.end ?? { address });
  const ownEnd = async (other: TraceEnd | undefined): Promise<TraceEnd> =>
    found
      ? {
          kind: "container",
          address: found.address,
          node,
          container: container.name,
          network: found.own.network,
        }
      : await sendingNode(sources, address, other);
  const facts = found && (await readInterface(sources, found.own));
  const instances = await Promise.all(
    places.map(async ({ end, port }, index): Promise<InstanceFacts> => {
      if (index >= traceLimits.traceInstancesMax || facts?.peer || !(await mayProbe(sources, sender, end)))
        return { end, port };
      const question = { to: end.address, port, netns: found?.own.netns, ...(index === 0 && { service }) };
      const sizes = sizesAndUnderlay(sources, await ownEnd(end), end, facts?.mtu);
      return { end, port, live: await readLive({ ...question, ...sizes }, probes) };
    }),
  );
  const followed = instances.find(({ live }) => live && losesPackets(live)) ?? instances[0];
  const own = await ownEnd(followed?.end);
  const common = {
    side: "sender" as const,
    own,
    outdated,
    ...(name && { name }),
    ...(service && { service }),
    ...(facts && { interface: facts }),
  };
  if (!followed) return { ...common, policies: [], firewalls: [] };
  const { end: other, port, live } = followed;
  const balanced = instances[0]?.live?.service;
  const compared = await reconciler.compare();
  const link = found?.own.link;
  const path = await readBackendPath(sources, { own, other, link, compared });
  const isSilent = live !== undefined && !hasAnswer(live.result);
  const { masquerade = false } = view().networks.get(own.network ?? "") ?? {};
  const routed = sources.routeOf?.(found?.address, other.address);
  const isMasqueraded =
    (masquerade || routed?.kind === "exit") && path.kind === "outside" && path.source !== undefined;
  return {
    ...common,
    other,
    ...(port !== undefined && { port }),
    instances,
    policies: await decide(sources, "sender", own, other, port, {
      ...(name && { name: name.name }),
      ...((service || name?.instances.length) && { isService: true }),
    }),
    ...(routed && { routed }),
    ...(routed?.kind !== "tunnel" && { path }),
    ...(isMasqueraded && { masqueradedAs: path.source }),
    ...(isSilent && routed?.kind !== "tunnel"
      ? await readFirewalls(sources, { side: "sender", own, other, path, port, link })
      : { firewalls: [] }),
    ...(live ? { live: { ...live, ...(balanced && { service: balanced }) } } : { isProbeForbidden: true }),
  };
}

/** Sends the probe of a trace again, while the counters of source-drops.ts are compared. */
export async function repeatProbe(
  sources: SideSources,
  sender: Sender,
  to: Ip,
  port: number | undefined,
): Promise<void> {
  const other = endAt(to, sources.view());
  if (!(await mayProbe(sources, sender, other))) return;
  const netns = sender.container && facing(sender.container, other)?.own.netns;
  await sendBurst({ to, port, netns }, sources.probes);
}

async function mayProbe(
  { node, view, kernel, probesOnlyFromContainers }: SideSources,
  { mayProbeHosts, container }: Sender,
  target: TraceEnd,
): Promise<boolean> {
  if (probesOnlyFromContainers && !container?.interfaces.every(({ netns }) => netns)) return false;
  return (
    mayProbeHosts || (isFabricTarget(target, node, view()) && !(await isOwnAddress(kernel, target.address)))
  );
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
    outdated: sources.whyOutdated(),
    ...(port !== undefined && { port }),
    ...(facts && { interface: facts }),
    policies: await decide(sources, "receiver", other, own, port),
    path,
    ...(published && { published }),
    ...(isSilent
      ? await readFirewalls(sources, { side: "receiver", own, other, path, port, link: found?.link })
      : { firewalls: [] }),
    ...(localEcho && { localEcho }),
  };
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
  target: Pick<PolicyQuestion, "name" | "isService"> = {},
): Promise<SideFacts["policies"]> {
  const party = ({ kind, address: ip, node, network = "" }: TraceEnd): PolicyParty => {
    const known = view().networks.get(network);
    return { kind, ip, ...(node !== undefined && { node }), ...(known && { network: known }) };
  };
  const question = {
    side,
    from: party(from),
    to: party(to),
    ...(port !== undefined && { port }),
    ...target,
  };
  const decisions = await Promise.all(judges.map(async (judge) => judge(question)));
  return decisions.filter((decision) => decision !== undefined);
}

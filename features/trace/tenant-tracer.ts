/**
 * The trace of a tenant. It starts in one of the tenant's containers, and the sender's node judges it from restricted facts
 * (tenant-sources.ts). Hops about the host or about the operator's containers keep their state, and lose their text.
 */
import type { Trace, TraceCaller, TraceHop, TraceRequest } from "../../api/index.ts";
import { isIp, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { TenantView } from "../../base/tenancy/index.ts";
import { shellWord } from "../../base/text/index.ts";
import { type ContainerSources, findContainer } from "./find-container.ts";
import { agentHop, probeHop } from "./hop.ts";
import type { Tracer } from "./tracer.ts";

/** Hops whose text follows only from the restricted facts and from the probe. A new kind of hop is hidden until it is listed. */
const describedHops = [
  "interface",
  "name",
  "health",
  "connections",
  "service",
  "policy",
  "container",
  probeHop,
  "size",
  "instances",
];
/** The fixes of the hops are written for the operator. These words mark those that a tenant cannot carry out. */
const operatorsFix =
  /heddle (?:status|explain)|as root|the agent|nft |--policy|--mtu|the node|its node|tcpdump/;
const unprobed =
  "not checked: no packet was sent; the address is refused if another network of the fabric has it";
const askOperator = "ask the operator, who can see more with the same trace";

export interface TenantTrace {
  /** Works on `sources`. */
  readonly tracer: Tracer;
  readonly sources: ContainerSources;
  readonly networks: TenantView;
}

/** @throws DAEMON_TRACE_END, and as `Tracer.trace` */
export async function traceOfTenant(
  { tracer, sources, networks }: TenantTrace,
  request: TraceRequest,
  caller: Pick<TraceCaller, "assertReadable"> = {},
): Promise<Trace> {
  const isOwn = isIp(request.from)
    ? networks.owns(networks.at(parseIp(request.from)))
    : (await findContainer(request.from, sources)) !== undefined;
  if (!isOwn)
    throw new FabricError(
      "DAEMON_TRACE_END",
      `trace from ${JSON.stringify(request.from)}: tenant ${networks.tenant} has no such container; \`heddle network show ${shellWord(networks.tenant)}\` lists them`,
    );
  const from = await senderName(request.from, sources);
  const found = await tracer.trace({ ...request, from }, { ...caller, mayProbeHosts: false });
  const isOutside = found.to?.kind === "outside";
  // The route to an address would tell whether a hidden network has it.
  const hops = found.hops.filter(({ hop }) => !isOutside || hop === agentHop || describedHops.includes(hop));
  const broken = isOutside ? hops.find(({ state }) => state === "failed") : found.broken;
  const shown = (hop: TraceHop) => {
    if (isOutside && hop.hop === probeHop) return { ...hop, text: unprobed };
    return describedHops.includes(hop.hop) ? withOwnFix(hop) : withoutText(hop);
  };
  return {
    from: found.from,
    ...(found.to && { to: shownEnd(found.to, networks) }),
    ...(found.port !== undefined && { port: found.port }),
    hops: hops.map(shown),
    ...(broken && { broken: shown(broken) }),
    // The same for every such address, because a verdict would tell the pools of the others.
    ...(isOutside && !broken && { undecided: true }),
  };
}

/** Returns the name of the container at an address. Docker tells the network namespace, from which probes start, only by name. */
export async function senderName(from: string, sources: ContainerSources): Promise<string> {
  const found = isIp(from) ? await findContainer(from, sources) : undefined;
  if (!found || found.interfaces.some(({ netns }) => netns)) return from;
  const named = await findContainer(found.name, sources);
  return named?.interfaces.some(({ addresses }) => addresses.includes(parseIp(from))) ? found.name : from;
}

export function withoutText({ node, hop, state, unchecked }: TraceHop): TraceHop {
  if (state === "passed") return { node, hop, state, text: "in order" };
  const text = unchecked ? "not checked" : "the cause lies outside of the tenant";
  return { node, hop, state, ...(unchecked && { unchecked }), text, cure: askOperator };
}

function withOwnFix(hop: TraceHop): TraceHop {
  if (!operatorsFix.test(hop.cure ?? "")) return hop;
  const isLookup = hop.hop === "name" || hop.hop === "health" || hop.hop === "service";
  return { ...hop, cure: isLookup ? "see `heddle service ls` and `heddle check ls`" : askOperator };
}

function shownEnd(end: Trace["from"], networks: TenantView): Trace["from"] {
  if (networks.owns(end.network)) return end;
  const { container: _, ...rest } = end;
  return rest;
}

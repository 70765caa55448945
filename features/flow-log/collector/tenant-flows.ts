/**
 * Flows as a tenant reads them: those of its containers, with a bare address for each end that it cannot see. Every field is
 * copied by name, so a field that a later change adds stays hidden. Pure.
 */
import { type Flow, type FlowEnd, type Flows, unobservedReason } from "../../../api/index.ts";
import { parseIp } from "../../../base/addr/index.ts";
import type { TenantView } from "../../../base/tenancy/index.ts";
import type { ReportedFlow } from "./questions.ts";

/** Returns undefined for a flow that is not the tenant's. The caller removes the services that the token may not read. */
export function flowOfTenant(
  flow: ReportedFlow,
  networks: TenantView,
  nowMs: number,
): ReportedFlow | undefined {
  const isOwn = ({ kind, network }: FlowEnd) =>
    kind === "container" && networks.owned(network, nowMs - flow.ageMs, nowMs);
  const { atMs, verdict, protocol, from, to, via, rule, reason, audit, query, isPickedUp, open } = flow;
  const isClient = isOwn(from);
  // The source of such a packet is forged, so anybody may have sent it.
  if ((!isClient && !isOwn(to)) || rule?.startsWith("source:")) return undefined;
  const ownOf = (keys: readonly string[] = []) => keys.filter((key) => networks.ownsPolicy(key));
  const policies = ownOf(flow.policies);
  const audited = ownOf(audit?.policies);
  const dialled = isClient && networks.hidesAddress(parseIp(to.address)) ? dialledOf(flow) : undefined;
  const target = dialled ? ({ kind: "outside", address: dialled.address } as const) : to;
  const port = dialled ? dialled.port : flow.port;
  const ends: Pick<Flow, "from" | "to"> = {
    from: isClient ? from : farEnd(from, networks),
    to: { ...(isOwn(to) ? withoutNames(to) : farEnd(target, networks)), ...(isClient && namesOf(to)) },
  };
  const nodes = [ends.from.node, ends.to.node].filter((node) => node !== undefined);
  return {
    atMs,
    // The reporting node would tell where the far end runs.
    node: nodes.includes(flow.node) ? flow.node : (nodes[0] ?? ""),
    verdict,
    protocol,
    ...(port !== undefined && { port }),
    ...ends,
    ...(via && !dialled && { via }),
    ...(isClient && flow.gateway !== undefined && { gateway: flow.gateway }),
    ...(policies[0] !== undefined && { policy: policies[0], policies }),
    ...(rule !== undefined && { rule }),
    ...(reason !== undefined && { reason }),
    ...(audit && audited.length > 0 && { audit: { ...audit, policies: audited } }),
    ...(isClient && query !== undefined && { query }),
    ...(isPickedUp && { isPickedUp }),
    count: flow.count,
    ...(open !== undefined && { open }),
    share: flow.share,
    sourcePort: flow.sourcePort,
    ageMs: flow.ageMs,
  };
}

/** Restricts everything but `flows`. The counts of fixed rules are those of all tenants, and the notes are free text. */
export function reportOfTenant(report: Flows, networks: TenantView, nowMs: number): Flows {
  const own = (counts: Flows["refusals"] = []) =>
    counts.filter(({ policy = "" }) => networks.ownsPolicy(policy));
  const notes = (given: Flows["unobserved"]) =>
    [...new Set(given.map(({ node }) => node))].map((node) => ({ node, reason: unobservedReason }));
  const { flows, omitted, containers, unaskedNodes, cursor } = report;
  const audits = own(report.audits);
  return {
    flows,
    omitted,
    refusals: own(report.refusals),
    ...(audits.length > 0 && { audits }),
    ...(containers && {
      containers: containers.filter(({ network, endedAtMs = nowMs }) =>
        networks.owned(network, endedAtMs, nowMs),
      ),
    }),
    unobserved: notes(report.unobserved),
    incomplete: notes(report.incomplete),
    unaskedNodes,
    ...(cursor !== undefined && { cursor }),
  };
}

/**
 * Behind a published port or a public address stands a container whose address the client has never seen. Returns what
 * replaces it. The log of a refusal has only the translated packet.
 */
function dialledOf({
  via,
  rule,
  to,
}: ReportedFlow): { readonly address: string; readonly port?: number } | undefined {
  return (
    via ?? (rule === "tenant-node" ? { address: to.address.includes(":") ? "::" : "0.0.0.0" } : undefined)
  );
}

function farEnd({ kind, address, node, network }: FlowEnd, networks: TenantView): FlowEnd {
  if (kind === "container" && network !== undefined && networks.sees(network))
    return { kind, address, network };
  if (kind === "node" && node !== undefined && !networks.hidesAddress(parseIp(address)))
    return { kind, address, node };
  return { kind: "outside", address };
}

function withoutNames({ names: _, hasMoreNames: __, isInternal: ___, ...end }: FlowEnd): FlowEnd {
  return end;
}

/** Returns what the client has looked up. */
function namesOf({ names, hasMoreNames, isInternal }: FlowEnd): Partial<FlowEnd> {
  return {
    ...(names && { names }),
    ...(hasMoreNames && { hasMoreNames }),
    ...(isInternal && { isInternal }),
  };
}

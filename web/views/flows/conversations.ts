/** Condenses flows into who talks to whom, and orders them for the map. Cost: O(n log n) in the number of flows. */
import type { Flow, FlowEnd } from "../../../api/index.ts";

/** All flows between two names, to one port, with one verdict. */
export interface Conversation {
  readonly key: string;
  readonly flows: readonly Flow[];
  readonly latest: Flow;
  readonly count: number;
}

/** The name by which an operator knows an end, and by which the filters find it. */
export function nameOf({ kind, service, container, node, names, address }: FlowEnd): string {
  return service ?? container ?? (kind === "node" ? node : names?.[0]) ?? address;
}

/** A DNS query goes by the name that it asks for. */
export function destinationOf({ to, query }: Flow): string {
  return query ?? nameOf(to);
}

/** The worst first. "audit": allowed, but a policy in audit mode would refuse it. */
export const outcomes = ["refused", "audit", "allowed"] as const;
export type Outcome = (typeof outcomes)[number];

export const outcomeWords: Readonly<Record<Outcome, string>> = {
  refused: "refused",
  audit: "would refuse",
  allowed: "allowed",
};

export function outcomeOf({ verdict, audit }: Flow): Outcome {
  return audit ? "audit" : verdict;
}

/** Returns them in the order of `outcomes`, then by name, so that rows do not jump with every new flow. */
export function conversationsOf(flows: readonly Flow[]): readonly Conversation[] {
  const groups = Map.groupBy(flows, (flow) => {
    const { from, protocol, port, policy, reason, audit } = flow;
    const rank = outcomes.indexOf(outcomeOf(flow));
    return JSON.stringify([rank, nameOf(from), destinationOf(flow), protocol, port, policy, reason, audit]);
  });
  const all = [...groups].map(([key, group]) => ({
    key,
    flows: group,
    latest: group.reduce((latest, flow) => (flow.atMs > latest.atMs ? flow : latest)),
    count: group.reduce((sum, { count }) => sum + count, 0),
  }));
  return all.sort((a, b) => (a.key < b.key ? -1 : 1));
}

export interface Edge {
  readonly from: string;
  readonly to: string;
  readonly outcome: Outcome;
  readonly count: number;
}

export interface FlowGraph {
  readonly clients: readonly string[];
  readonly servers: readonly string[];
  readonly edges: readonly Edge[];
  /** Number of edges that were left out. */
  readonly omitted: number;
}

/** Keeps the edges with the worst outcome first, then the busiest. Each server stands near its clients, so that few lines cross. */
export function graphOf(conversations: readonly Conversation[], edgesMax: number): FlowGraph {
  const byEnds = new Map<string, Edge>();
  for (const { latest, count } of conversations) {
    const ends = {
      from: nameOf(latest.from),
      to: destinationOf(latest),
      outcome: outcomeOf(latest),
    };
    const key = JSON.stringify(ends);
    byEnds.set(key, { ...ends, count: count + (byEnds.get(key)?.count ?? 0) });
  }
  const all = [...byEnds.values()];
  const edges = all
    .sort((a, b) => outcomes.indexOf(a.outcome) - outcomes.indexOf(b.outcome) || b.count - a.count)
    .slice(0, edgesMax);
  const byName = [...new Set(edges.map(({ from }) => from))].sort();
  const servers = nearTo(
    byName,
    edges.map(({ from, to }) => [to, from]),
  );
  const clients = nearTo(
    servers,
    edges.map(({ from, to }) => [from, to]),
  );
  return { clients, servers, edges, omitted: all.length - edges.length };
}

/** Orders the first names of the pairs by the mean position of their partners (the barycentre method). */
function nearTo(partners: readonly string[], pairs: readonly (readonly [string, string])[]): string[] {
  const centres = [...Map.groupBy(pairs, ([name]) => name)].map(([name, own]) => ({
    name,
    centre: own.reduce((sum, [, partner]) => sum + partners.indexOf(partner), 0) / own.length,
  }));
  return centres.sort((a, b) => a.centre - b.centre || (a.name < b.name ? -1 : 1)).map(({ name }) => name);
}

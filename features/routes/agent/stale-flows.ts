/**
 * Finds the tracked flows that contradict a node's routing. Pure. conntrack keeps the translation of a flow's first packet, so
 * such a flow would go on under its previous address, or hang for as long as its client sends.
 */
import { type Cidr, cidrContains, familyOf, type Ip } from "../../../base/addr/index.ts";
import type { Flow } from "../../../kernel/index.ts";
import { transitRanges } from "../transit-addresses.ts";
import type { Routing } from "./routing.ts";

export interface FlowOwners {
  readonly hostAddresses: ReadonlySet<Ip>;
  /** The blocks and static addresses of this node. */
  readonly blocks: readonly Cidr[];
}

export function isStaleFlow({ original, reply }: Flow, routing: Routing, owners: FlowOwners): boolean {
  const client = original.source;
  const server = reply.source;
  const family = familyOf(server);
  const has = (ranges: readonly Cidr[] | undefined, ip: Ip) =>
    ranges?.some((each) => cidrContains(each, ip)) ?? false;
  const route = routing.routes.find(({ range }) => cidrContains(range, server));
  const retired = routing.retired.filter(({ range }) => cidrContains(range, server));
  if (!route && retired.length === 0) return false;
  if (owners.hostAddresses.has(original.destination) && has(routing.publishing?.subnets, server))
    return false;
  if (owners.hostAddresses.has(client))
    return has(route?.captured, server) !== (reply.destination === routing.own[family]);
  const isTranslated = reply.destination !== client;
  if (route && (has(route.pools, client) || has(route.hosts, client))) {
    if (route.role !== "exit") return isTranslated;
    // Linux ends only masqueraded flows when their address is removed.
    return !owners.hostAddresses.has(isTranslated ? reply.destination : server);
  }
  if (cidrContains(transitRanges[family], client)) return true;
  // A container of this node that is masqueraded here needs no route.
  return retired.some(({ pools }) => has(pools, client)) && !(isTranslated && has(owners.blocks, client));
}

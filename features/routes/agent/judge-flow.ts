/**
 * Compares a tracked flow with a node's routing. Pure. conntrack keeps the translation of a flow's first packet, so a flow that
 * changed its way would go on under its previous address, or hang for as long as its client sends.
 */
import { type Cidr, cidrContains, familyOf, type Ip, isWithin } from "../../../base/addr/index.ts";
import type { Flow } from "../../../kernel/index.ts";
import { transitRanges } from "../transit-addresses.ts";
import { ownWayMark } from "./marks.ts";
import { type NodeRoute, type Routing, usesTunnel } from "./routing.ts";

export interface FlowOwners {
  readonly hostAddresses: ReadonlySet<Ip>;
  /** The blocks and static addresses of this node. */
  readonly blocks: readonly Cidr[];
}

/** `own way`: a flow of this node that reaches a range without the route. `stale`: it cannot go on. */
export type FlowVerdict = "routed" | "own way" | "stale" | "unrelated";

/** Before its handshake, a client would take a prompt for a simultaneous open. */
export function isConnection({ protocol, isAssured, isClosing }: Flow): boolean {
  return protocol === "tcp" && isAssured && !isClosing;
}

/** True if the flow leaves this node under one of the host's addresses, which is not its client's. */
export function isMasqueraded({ original, reply: { destination } }: Flow): boolean {
  return destination !== original.source && !cidrContains(transitRanges[familyOf(destination)], destination);
}

export function hasOwnWay({ mark = 0 }: Flow): boolean {
  return (mark & ownWayMark) !== 0;
}

export function judgeFlow(flow: Flow, routing: Routing, owners: FlowOwners): FlowVerdict {
  const { original, reply } = flow;
  const client = original.source;
  const server = reply.source;
  const family = familyOf(server);
  const route = routing.routes.find(({ range }) => cidrContains(range, server));
  const retired = routing.retired.filter(({ range }) => cidrContains(range, server));
  if (!route && retired.length === 0) return "unrelated";
  if (owners.hostAddresses.has(original.destination) && isWithin(routing.publishing?.subnets ?? [], server))
    return "unrelated";
  // Without an answer, the own way may lead nowhere.
  const ofOlderFlow = hasOwnWay(flow) && flow.isReplied ? "own way" : "stale";
  if (owners.hostAddresses.has(client)) {
    const isCaptured = isWithin(route?.captured ?? [], server);
    if (reply.destination === routing.own[family]) return isCaptured ? "routed" : "stale";
    return isCaptured ? ofOlderFlow : "own way";
  }
  const isLocal = isWithin(owners.blocks, client);
  if (route && (isWithin(route.pools, client) || isWithin(route.hosts, client))) {
    if (isLocal && isWithin(route.held, server)) return "own way";
    if (isLocal && hasOwnWay(flow)) return ofOlderFlow;
    return fitsRoute(flow, route, isLocal, owners) ? "routed" : "stale";
  }
  if (cidrContains(transitRanges[family], client)) return "stale";
  // A container of this node that is masqueraded here needs no route.
  if (isLocal && (reply.destination !== client || hasOwnWay(flow))) return "own way";
  if (retired.some(({ pools }) => isWithin(pools, client))) return "stale";
  return isLocal ? "own way" : "unrelated";
}

function fitsRoute(
  { original, reply }: Flow,
  route: NodeRoute,
  isLocal: boolean,
  owners: FlowOwners,
): boolean {
  const isTranslated = reply.destination !== original.source;
  const leavesHere = isLocal ? !usesTunnel(route) : route.role === "exit";
  // Linux ends only masqueraded flows when their address is removed.
  if (leavesHere) return owners.hostAddresses.has(isTranslated ? reply.destination : reply.source);
  // A gateway keeps its flows through the loss of its exit, unless it now sends their packets to another one.
  const isPassedOn = route.gateway !== undefined && (isLocal || route.role === "relay");
  return !isTranslated || (route.isGateway && !isPassedOn);
}

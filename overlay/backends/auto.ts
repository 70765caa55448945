/**
 * `auto`: VXLAN to every node, and plain routes where they work. A node on a common link is reached without the
 * tunnel once probes prove that packets between fabric addresses cross directly (path/). Its tunnel entries remain,
 * so a fallback changes one route per block and breaks no connection: the host's own packets have the fabric address
 * as their source in both cases.
 */
import {
  type Cidr,
  cidrContainsCidr,
  cidrFamily,
  cidrFirst,
  familyOf,
  type Ip,
} from "../../base/addr/index.ts";
import type { RemoteNode } from "../desired.ts";
import { vxlanDevice } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";
import { pathKey } from "../path/path-key.ts";
import type { DirectCandidate } from "../path/path-prober.ts";
import { firstOf } from "../underlay.ts";
import { type Backend, type BackendContext, type CarryResult, unable } from "./backend.ts";
import { direct } from "./direct.ts";
import { needsWireguard, vxlan } from "./vxlan.ts";

function carry(remote: RemoteNode, prefix: Cidr, context: BackendContext): CarryResult {
  const tunnel = vxlan.carry(remote, prefix, context);
  if (needsWireguard(remote, context)) return tunnel;
  const plain = direct.carry(remote, prefix, context);
  if (plain.kind === "unable")
    return tunnel.kind === "unable" ? unable(`${plain.why}; ${tunnel.why}`) : tunnel;
  if (tunnel.kind === "unable" || context.foreignLinks.has(vxlanDevice)) return plain;
  const candidate = candidateOf(remote, plain.entries, context);
  if (!candidate) return tunnel;
  const isProven = context.proven.has(pathKey(candidate));
  const entries = isProven ? withDirectRoute(tunnel.entries, plain.entries, context) : tunnel.entries;
  return { kind: "entries", entries, candidate };
}

/** Undefined where the prober cannot work: it needs a next hop of the same family, and sends greetings over IPv4. */
function candidateOf(
  { name: node, underlay }: RemoteNode,
  [entry]: readonly TableEntry[],
  { self, network }: BackendContext,
): DirectCandidate | undefined {
  const tunnelHop = firstOf(4, underlay);
  if (entry?.kind !== "route" || !tunnelHop || !firstOf(4, self.underlay)) return undefined;
  const { to, via, link } = entry.route;
  const family = cidrFamily(to);
  const source = sourceIn({ self, network }, to);
  if (!source || via === undefined || link === undefined || familyOf(via) !== family) return undefined;
  return { node, network: network.name, family, source, via, link, tunnelHop };
}

/** An address of the network from this node's blocks. Without a block, only the host itself sends. */
function sourceIn({ self, network }: Pick<BackendContext, "self" | "network">, to: Cidr): Ip | undefined {
  const family = cidrFamily(to);
  const own = (self.blocks ?? []).find(
    (block) => cidrFamily(block) === family && network.pools.some((pool) => cidrContainsCidr(pool, block)),
  );
  return own === undefined ? firstOf(family, self.fabric ?? []) : cidrFirst(own);
}

/** The direct route, and the tunnel's entries except its route. */
function withDirectRoute(
  tunnel: readonly TableEntry[],
  plain: readonly TableEntry[],
  { self }: BackendContext,
): TableEntry[] {
  const routes = plain.flatMap((entry): TableEntry[] => {
    if (entry.kind !== "route") return [];
    const source = firstOf(cidrFamily(entry.route.to), self.fabric ?? []);
    return [source === undefined ? entry : { kind: "route", route: { ...entry.route, source } }];
  });
  return [...tunnel.filter((entry) => entry.kind !== "route"), ...routes];
}

export const auto: Backend = {
  ...vxlan,
  summary: "VXLAN, and plain routes where they work",
  usesSharedLinks: true,
  carry,
};

/**
 * `direct`: a plain route to the other node's underlay address, for nodes on the same link. Between public addresses, it takes WireGuard.
 *
 * Cost: 1 route per block, no encapsulation, full MTU. The kernel resolves the next hop by ARP or ND like any
 * other neighbour. An IPv4 block may use an IPv6 next hop (RTA_VIA, as in RFC 8950); an IPv6 block needs
 * an IPv6 underlay address of the other node.
 */
import { type Cidr, cidrFamily } from "../../base/addr/index.ts";
import type { RemoteNode } from "../desired.ts";
import { firstOf } from "../underlay.ts";
import { type Backend, type BackendContext, blockRoute, type CarryResult, unable } from "./backend.ts";
import { carryByWireguard } from "./wireguard-route.ts";

const hopFamilies = { 4: [4, 6], 6: [6] } as const;

function carry(remote: RemoteNode, prefix: Cidr, context: BackendContext): CarryResult {
  if (remote.tunnel?.isSealed && remote.tunnel.avoidsVxlan) return carryByWireguard(remote, prefix, context);
  if (remote.tunnel?.avoidsDirect)
    return unable("direct: a tenant's machine needs WireGuard, so open its port between the two nodes");
  const families = hopFamilies[cidrFamily(prefix)];
  let tried: string | undefined;
  for (const family of families) {
    const via = firstOf(family, remote.underlay);
    if (via === undefined) continue;
    const path = context.paths.get(via);
    const link = path?.via === undefined ? context.linkNames.get(path?.linkIndex ?? 0) : undefined;
    if (link !== undefined && link !== "lo")
      return { kind: "entries", entries: [blockRoute(prefix, { via, link })] };
    tried = tried === undefined ? via : `${tried} and ${via}`;
  }
  if (tried === undefined) return unable(`direct: it has no IPv${families.join(" or IPv")} underlay address`);
  return unable(`direct: ${tried} is not directly reachable from this node`);
}

export const direct: Backend = {
  summary: "plain routes between nodes on a common link",
  usesSharedLinks: true,
  carry,
};

/** The route to a block through WireGuard. It has no next hop, because the device finds the peer by the destination. */
import { type Cidr, cidrFamily } from "../../base/addr/index.ts";
import type { RemoteNode } from "../desired.ts";
import { firstOf, mtuMin } from "../underlay.ts";
import { type BackendContext, blockRoute, type CarryResult, unable } from "./backend.ts";

export function carryByWireguard(
  { tunnel }: RemoteNode,
  prefix: Cidr,
  { self, wireguardLink: link }: Pick<BackendContext, "self" | "wireguardLink">,
): CarryResult {
  if (link === undefined)
    return unable("this node has no WireGuard device", "see wireguard in `heddle status`");
  if (!tunnel)
    return unable(
      "one of the two nodes has no published WireGuard key of its own",
      "see `heddle status` on both",
    );
  const family = cidrFamily(prefix);
  const source = firstOf(family, self.fabric ?? []);
  const mtu = tunnel.mtu && Math.max(tunnel.mtu, family === 6 ? mtuMin : 0);
  return { kind: "entries", entries: [blockRoute(prefix, { link, source, mtu })] };
}

/**
 * Adjusts the ranges that tenants reach (overlay/nft/site-ranges.ts) to a node's routes. Pure.
 *
 * A route opens its range to the networks that it admits. On its gateway, it also closes a public range to the other tenants,
 * because their packets would leave under the address that the range trusts.
 */
import { rangeWithout } from "../../../base/addr/index.ts";
import type { NodeDesired } from "../../../overlay/index.ts";
import type { NodeRoute } from "./routing.ts";

export function withRoutedRanges(
  state: NodeDesired,
  routes: readonly Pick<NodeRoute, "range" | "role" | "pools" | "held">[],
): NodeDesired {
  const networks = state.networks.map((network) => {
    if (network.tenant === undefined) return network;
    const admitting = routes.filter(({ pools }) => network.pools.some((pool) => pools.includes(pool)));
    if (admitting.length === 0) return network;
    // Packets to a held part would leave under this node's address.
    const opened = admitting.flatMap(({ range, role, held }) =>
      rangeWithout(range, role === "exit" ? [] : held),
    );
    return { ...network, allow: [...(network.allow ?? []), ...opened] };
  });
  const exitRanges = routes.flatMap(({ role, range }) => (role === "exit" ? range : []));
  const siteRanges = state.siteRanges && [...state.siteRanges, ...exitRanges];
  const routedRanges = routes.map(({ range, pools }) => ({ range, pools }));
  return { ...state, networks, exitRanges, routedRanges, ...(siteRanges && { siteRanges }) };
}

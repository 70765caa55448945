/** Reads from conntrack which of the site's addresses the containers of tenants use, or have used in the last two minutes. */
import { cidrContains, privateRanges } from "../../../base/addr/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { loadFloorRefusal, type NodeDesired } from "../../../overlay/index.ts";
import { type SiteFlows, siteFlowsMax } from "../site-flows.ts";

export async function seenSiteFlows(
  kernel: Pick<Kernel, "addresses" | "traffic">,
  state: NodeDesired,
): Promise<SiteFlows> {
  const floorRefusal = await loadFloorRefusal();
  const hostAddresses = new Set((await kernel.addresses()).map(({ ip }) => ip));
  const facts = { ...state, hostAddresses, siteRanges: [...privateRanges, ...(state.exitRanges ?? [])] };
  const networks = state.networks.filter(({ tenant }) => tenant !== undefined);
  const seen = new Map<string, SiteFlows[number]>();
  for await (const page of kernel.traffic.connections())
    for (const { isReplied, source, destination: to, destinationPort: port } of page) {
      const from =
        isReplied && networks.find(({ pools }) => pools.some((pool) => cidrContains(pool, source)));
      if (
        from &&
        seen.size < siteFlowsMax &&
        floorRefusal(from, { protocol: "tcp", destination: to, port }, facts)?.kind === "tenant-site"
      )
        seen.set(`${from.name} ${to}`, { network: from.name, to });
    }
  return [...seen.values()];
}

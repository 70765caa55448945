/**
 * Finds the permanent neighbour entries on which silent paths depend. Linux never checks such an entry, so it outlasts a
 * change of the other node's network card. Heddle itself pins no neighbour on the underlay.
 *
 * A gateway's entry does not count: some clouds pin it, and a wrong one would silence more than the paths.
 * Cost: one route lookup per address, and one dump per link of the underlay; nothing while no path is silent.
 */
import { familyOf, type Ip, type Mac } from "../../../base/addr/index.ts";
import { chosenRoute, type Kernel } from "../../../kernel/index.ts";
import { isOurs } from "../../../overlay/index.ts";
import type { MonitoredPath } from "./monitored-paths.ts";

export type NeighbourSource = Pick<Kernel, "routeTo" | "neighbours" | "links">;

export interface PinnedNeighbour {
  readonly ip: Ip;
  readonly mac: Mac;
  readonly link: string;
}

/** Returns the other node's address to which the path sends its frames; undefined if BGP or the mesh chooses it. */
export function nextHopOf({ backend, family, remote }: MonitoredPath): Ip | undefined {
  if (backend === "direct") return remote.underlay.find((ip) => familyOf(ip) === family);
  return backend === "vxlan" || backend === "bridge" ? remote.underlay[0] : undefined;
}

/** Returns the permanent entries by which Linux reaches these addresses. @throws KERNEL_REFUSED */
export async function pinnedNeighbours(
  kernel: NeighbourSource,
  addresses: Iterable<Ip>,
): Promise<readonly PinnedNeighbour[]> {
  const linkOf = new Map<Ip, number>();
  for (const ip of addresses) {
    const route = await chosenRoute(kernel, ip);
    if (route && route.via === undefined) linkOf.set(ip, route.linkIndex);
  }
  const dumps = await Promise.all([...new Set(linkOf.values())].map((index) => kernel.neighbours(index)));
  const pinned = dumps
    .flat()
    .filter(({ ip, linkIndex, permanent, proxy }) => permanent && !proxy && linkOf.get(ip) === linkIndex);
  const links = pinned.length > 0 ? await kernel.links() : [];
  return pinned.flatMap(({ ip, mac, linkIndex }) => {
    const link = links.find(({ index }) => index === linkIndex);
    return mac && link && !isOurs(link) ? [{ ip, mac, link: link.name }] : [];
  });
}

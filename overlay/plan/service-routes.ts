/**
 * One local route per range of service addresses. It brings packets to ports without an instance to the node, which
 * refuses them, instead of out of the fabric. It also lets the node's own programs connect: Linux looks for a route
 * before the address is translated.
 *
 * It is in the table `local`: otherwise Linux would send no ICMP error from a service address.
 *
 * A node without an address of the family cannot connect, because replies would have no return route. There the route
 * is unreachable, so that programs use the other family at once.
 */
import { type Cidr, cidrFamily, familyOf, hostCidr } from "../../base/addr/index.ts";
import { type Address, type Kernel, localTable } from "../../kernel/index.ts";
import type { FabricSelf } from "../desired.ts";
import { gateway4, routeProtocol } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";

/**
 * The source address differs from node to node, because a sticky service chooses the instance by it. Linux refuses a
 * source that the node does not have.
 */
export function serviceRoutes(
  ranges: readonly Cidr[],
  { underlay, fabric = [] }: Pick<FabricSelf, "underlay" | "fabric">,
  addresses: readonly Pick<Address, "ip">[],
): readonly TableEntry[] {
  const present = new Set(addresses.map(({ ip }) => ip));
  return ranges.map((to): TableEntry => {
    const family = cidrFamily(to);
    const marks = { to, protocol: routeProtocol, table: localTable };
    const source = [...underlay, ...fabric].find((ip) => familyOf(ip) === family && present.has(ip));
    if (source === undefined) return { kind: "route", route: { ...marks, type: "unreachable" } };
    return { kind: "route", route: { ...marks, type: "local", link: "lo", source } };
  });
}

/** Returns the ranges that the kernel has routes for, which may be those of an earlier run. */
export async function readServiceRanges(kernel: Pick<Kernel, "routes">): Promise<readonly Cidr[]> {
  const routes = await kernel.routes({ table: localTable, protocol: routeProtocol });
  return routes.map(({ to }) => to).filter((to) => to !== hostCidr(gateway4));
}

/**
 * Compares the source address of a route with the one that masquerading takes. Pure.
 *
 * Masquerading ignores a route's `src`, with which hosts send from a floating or an additional address.
 * Sources: nf_nat_masquerade_ipv4(), nf_nat_masquerade_ipv6() and inet_select_addr() of Linux.
 */
import { cidrContains, cidrFromIp, familyOf, type Ip } from "../../../base/addr/index.ts";
import type { Address, Route, RoutePath } from "../../../kernel/index.ts";

interface HostAddresses {
  /** In the kernel's order, which has the primary address of a subnet first. */
  readonly addresses: readonly Address[];
  readonly routes: readonly Route[];
}

/** `path` is the host's own way to `destination`. */
export function isMasqueradeSource(destination: Ip, path: RoutePath, host: HostAddresses): boolean {
  const { linkIndex, source, via = destination } = path;
  if (source === undefined) return true;
  // Without a `src`, both follow RFC 6724.
  if (familyOf(source) === 6)
    return !host.routes.some((route) => route.source === source && cidrContains(route.to, destination));
  const global = host.addresses.filter(({ ip, scope }) => familyOf(ip) === 4 && scope === 0);
  const ofLink = global.filter((address) => address.linkIndex === linkIndex);
  const chosen =
    ofLink.find(({ ip, prefix }) => cidrContains(cidrFromIp(ip, prefix), via)) ?? ofLink[0] ?? global[0];
  return chosen?.ip === source;
}

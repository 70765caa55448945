/**
 * Routes that make published ports reachable at `[::1]`. IPv4 has route_localnet for this. In IPv6 the request
 * passes, but a reply that NAT has translated back to ::1 finds no route: Linux looks for loopback addresses
 * only on the interface on which the packet arrived (rt6_need_strict). So that interface gets a local route to
 * ::1, with a lower priority than the standard one.
 *
 * It admits nothing else: every interface but loopback drops packets to or from ::1 before NAT sees them (RFC
 * 4291 section 2.5.3).
 */
import { familyOf, hostCidr, parseIpv6 } from "../../base/addr/index.ts";
import { mainTable } from "../../kernel/index.ts";
import type { PublishedPort } from "../desired.ts";
import type { AttachedEndpoint } from "../endpoint/spec.ts";
import { hostPrefix, routeProtocol } from "../entry/ownership.ts";
import type { TableEntry } from "../entry/table-entry.ts";

export const loopback6 = parseIpv6("::1");
/** Linux accepts one route per metric, so each link has its own, above the values that other programs choose. */
const metricBase = 0x4000_0000;
const hashDigits = 7;

export function loopbackRoutes(
  published: readonly PublishedPort[],
  endpoints: readonly AttachedEndpoint[],
): TableEntry[] {
  const reached = new Set(
    published.flatMap(({ ip, hostIp }) =>
      familyOf(ip) === 6 && (hostIp === undefined || hostIp === loopback6) ? [ip] : [],
    ),
  );
  if (reached.size === 0) return [];
  const taken = new Set<number>();
  const links = endpoints
    .filter(({ addresses }) => addresses.some((ip) => reached.has(ip)))
    .map(({ hostIfname, segment }) => segment?.bridge.name ?? hostIfname);
  return [...new Set(links)].sort().map((link): TableEntry => {
    let metric = metricBase + Number.parseInt(link.slice(hostPrefix.length).slice(0, hashDigits), 16);
    while (taken.has(metric)) metric++;
    taken.add(metric);
    const to = hostCidr(loopback6);
    return {
      kind: "route",
      route: { to, type: "local", link, metric, protocol: routeProtocol, table: mainTable },
    };
  });
}

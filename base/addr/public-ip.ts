/** Tells the addresses that the Internet routes from those that mean something only inside one site. */
import { cidrContains, parseCidr } from "./cidr.ts";
import { familyOf, type Ip, isLinkLocal, isLoopback, sharesPrefix } from "./ip.ts";

/** RFC 1918, the shared space of RFC 6598, and the unique local addresses of RFC 4193. */
export const privateRanges = [
  "10.0.0.0/8",
  "172.16.0.0/12",
  "192.168.0.0/16",
  "100.64.0.0/10",
  "fc00::/7",
].map((text) => parseCidr(text));

/** The ranges for documentation and benchmarks count as public, because examples and laboratories use them as such. */
export function isPublicIp(ip: Ip): boolean {
  return !isLoopback(ip) && !isLinkLocal(ip) && !privateRanges.some((range) => cidrContains(range, ip));
}

/** A cloud's private network is at most this large, and its hosts reach the other subnets by the default route. */
const sitePrefix = { 4: 16, 6: 48 } as const;

/** Returns true if the two private addresses probably belong to one network. */
export function sharesSite(a: Ip, b: Ip): boolean {
  return sharesPrefix(a, b, sitePrefix[familyOf(a)]);
}

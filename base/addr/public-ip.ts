/** Tells the addresses that the Internet routes from those that mean something only inside one site. */
import { cidrContains, parseCidr } from "./cidr.ts";
import { type Ip, isLinkLocal, isLoopback } from "./ip.ts";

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

/** Tells addresses of the Internet from those of private networks (RFC 1918, 3927, 4193, 4291 and 6598). */
import { cidrContains, parseCidr } from "./cidr.ts";
import { type Ip, isLinkLocal, isLoopback } from "./ip.ts";

const privateRanges = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"].map(
  parseCidr,
);

export function isPublicIp(ip: Ip): boolean {
  return !isLoopback(ip) && !isLinkLocal(ip) && !privateRanges.some((range) => cidrContains(range, ip));
}

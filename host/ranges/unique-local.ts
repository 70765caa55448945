/** Unique local IPv6 prefixes (RFC 4193), which no other site is likely to use. */
import { type Cidr, cidrFromIp, ipFromBytes } from "../../base/addr/index.ts";

/** Returns a block in fd00::/8 with 40 random bits and subnet 0. */
export function uniqueLocalBlock(random: Uint8Array): Cidr {
  const bytes = new Uint8Array(16);
  bytes[0] = 0xfd;
  bytes.set(random.subarray(0, 5), 1);
  return cidrFromIp(ipFromBytes(bytes), 64);
}

/** Ranges of addresses that need not be aligned, such as the part of a subnet that DHCP leaves out. */
import { FabricError } from "../errors/index.ts";
import { addressCount, type Cidr, cidrFirst, cidrFromIp, cidrLast, parseCidr } from "./cidr.ts";
import {
  compareIp,
  familyBits,
  familyOf,
  type Ip,
  ipAdd,
  ipFromBigInt,
  ipToBigInt,
  isIp,
  parseIp,
} from "./ip.ts";

/** Includes both ends, which have the same family. */
export interface IpRange {
  readonly first: Ip;
  readonly last: Ip;
}

/**
 * Parses `FIRST-LAST`, one address, or a CIDR. A CIDR of more than two addresses leaves out its first and last one, which
 * may be those of the subnet and its broadcast. @throws ADDR_INVALID_IP, ADDR_INVALID_CIDR
 */
export function parseIpRange(text: string): IpRange {
  if (text.includes("/") && !text.includes("-")) {
    const cidr = parseCidr(text);
    const margin = addressCount(cidr) > 2n ? 1 : 0;
    return { first: ipAdd(cidrFirst(cidr), margin), last: ipAdd(cidrLast(cidr), -margin) };
  }
  const dash = text.indexOf("-");
  const first = parseIp(dash < 0 ? text : text.slice(0, dash));
  if (dash < 0) return { first, last: first };
  const end = text.slice(dash + 1);
  const last = isIp(end) ? parseIp(end) : undefined;
  if (last && familyOf(first) === familyOf(last) && compareIp(first, last) <= 0) return { first, last };
  const why = last ? "its ends are reversed or of different families" : "its end is no whole address";
  throw new FabricError(
    "ADDR_INVALID_CIDR",
    `parse range ${JSON.stringify(text.slice(0, 128))}: ${why}; write it as 192.0.2.200-192.0.2.220`,
  );
}

export function printIpRange({ first, last }: IpRange): string {
  return first === last ? first : `${first}-${last}`;
}

export function rangeSize({ first, last }: IpRange): bigint {
  return ipToBigInt(last) - ipToBigInt(first) + 1n;
}

export function rangeContains({ first, last }: IpRange, ip: Ip): boolean {
  return familyOf(ip) === familyOf(first) && compareIp(first, ip) <= 0 && compareIp(ip, last) <= 0;
}

/** Returns the fewest CIDRs that cover exactly the range. */
export function rangeCidrs({ first, last }: IpRange): readonly Cidr[] {
  const family = familyOf(first);
  const end = ipToBigInt(last) + 1n;
  const cidrs: Cidr[] = [];
  for (let at = ipToBigInt(first); at < end;) {
    let bits = 0n;
    while (at % (2n << bits) === 0n && at + (2n << bits) <= end) bits++;
    cidrs.push(cidrFromIp(ipFromBigInt(family, at), familyBits(family) - Number(bits)));
    at += 1n << bits;
  }
  return cidrs;
}

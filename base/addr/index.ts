/**
 * Addresses and names as branded, canonical values. Values of these types are already parsed. Equal addresses are
 * equal strings, so they compare with `===`, work as Map keys and pass through JSON unchanged. Both families share
 * one code path: `Ip` is `Ipv4 | Ipv6`, and `familyOf` returns the family.
 */
export {
  addressCount,
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFamily,
  cidrFirst,
  cidrFromIp,
  cidrLast,
  cidrNth,
  cidrOverlaps,
  cidrPrefix,
  hostCidr,
  isWithin,
  parseCidr,
  parseIpWithPrefix,
  subnetAt,
  subnetCount,
  subnets,
} from "./cidr.ts";
export { fabricDomains, isInDomain } from "./fabric-domains.ts";
export { type Fqdn, fqdnLabels, isHostLabel, isNodeHostName, parseFqdn, reverseName } from "./fqdn.ts";
export {
  compareIp,
  type Family,
  familyBits,
  familyOf,
  type Ip,
  type Ipv4,
  type Ipv6,
  ipAdd,
  ipFromBigInt,
  ipFromBytes,
  ipToBigInt,
  ipToBytes,
  isIp,
  isLinkLocal,
  isLoopback,
  joinHostPort,
  parseIp,
  parseIpv4,
  parseIpv6,
  parseZonedIp,
} from "./ip.ts";
export {
  type IpRange,
  parseIpRange,
  printIpRange,
  rangeCidrs,
  rangeContains,
  rangeSize,
} from "./ip-range.ts";
export { linkLocalFromMac, type Mac, macFromBytes, macToBytes, parseMac, privateMac } from "./mac.ts";
export { outermostCidrs } from "./outermost.ts";
export { PoolIndex } from "./pool-index.ts";
export { isPublicIp, privateRanges, sharesSite } from "./public-ip.ts";
export { rangeWithout } from "./range-without.ts";
export { rangeSamples, samplesOf } from "./samples.ts";
export { parseVni, type Vni, vniMax } from "./vni.ts";

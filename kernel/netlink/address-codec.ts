/** Encodes and decodes addresses (RTM_NEWADDR, `struct ifaddrmsg`; linux/if_addr.h). */
import { type Family, familyOf, type Ip, ipFromBytes, ipToBytes } from "../../base/addr/index.ts";
import type { Address } from "../objects.ts";
import { addressFamily, ifa, noDuplicateDetection, noPrefixRoute } from "./constants.ts";
import { badMessage, readAttributes } from "./message-reader.ts";
import type { MessageWriter } from "./message-writer.ts";

const headerLength = 8;
/** The mark of floating addresses. Without a route of the prefix, the metric has no effect. */
const floatingMetric = 7272;
/** IFA_F_TEMPORARY and IFA_F_TENTATIVE. */
const temporaryOrTentative = 0x01 | 0x40;
/** IFA_F_DEPRECATED. */
const deprecated = 0x20;
const forever = 2 ** 32 - 1;

export function familyNumber(family: Family): number {
  return family === 4 ? addressFamily.ipv4 : addressFamily.ipv6;
}

export function writeAddress(
  writer: MessageWriter,
  entry: Omit<Address, "scope">,
  scope = 0,
  floating?: { readonly lifetimeSeconds: number | undefined },
): void {
  const family = familyOf(entry.ip);
  const bytes = ipToBytes(entry.ip);
  writer.u8(familyNumber(family)).u8(entry.prefix).u8(0).u8(scope).u32(entry.linkIndex);
  writer.attribute(ifa.local, bytes).attribute(ifa.address, bytes);
  if (family === 6) writer.attributeU32(ifa.flags, noDuplicateDetection | (floating ? noPrefixRoute : 0));
  if (!floating && !entry.isDeprecated) return;
  // `struct ifa_cacheinfo`: the preferred and the valid lifetime, and two times that Linux sets.
  const lifetimes = Uint32Array.of(0, floating?.lifetimeSeconds ?? forever, 0, 0);
  writer.attribute(ifa.lifetimes, new Uint8Array(lifetimes.buffer));
  if (floating) writer.attributeU32(ifa.metric, floatingMetric);
}

/** @throws KERNEL_BAD_MESSAGE */
export function isFloating(body: Buffer): boolean {
  const metric = readAttributes(body, headerLength).get(ifa.metric);
  const isSingle = body.readUInt8(1) === (body.readUInt8(0) === addressFamily.ipv4 ? 32 : 128);
  return isSingle && metric?.length === 4 && metric.readUInt32LE(0) === floatingMetric;
}

export function writeAddressQuery(writer: MessageWriter, linkIndex = 0): void {
  writer.u32(0).u32(linkIndex);
}

/** @throws KERNEL_BAD_MESSAGE */
export function readAddress(body: Buffer): Address {
  const attributes = readAttributes(body, headerLength);
  const bytes = attributes.get(ifa.local) ?? attributes.get(ifa.address);
  if (!bytes) throw badMessage("an address", "it has no address");
  const ip: Ip = ipFromBytes(bytes);
  const scope = body.readUInt8(3);
  const isUnstable = familyOf(ip) === 6 && scope === 0 && (body.readUInt8(2) & temporaryOrTentative) !== 0;
  return {
    linkIndex: body.readUInt32LE(4),
    ip,
    prefix: body.readUInt8(1),
    scope,
    ...(isUnstable && { isUnstable }),
    ...(familyOf(ip) === 6 && (body.readUInt8(2) & deprecated) !== 0 && { isDeprecated: true }),
  };
}

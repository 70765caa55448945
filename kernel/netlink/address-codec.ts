/** Encodes and decodes addresses (RTM_NEWADDR, `struct ifaddrmsg`; linux/if_addr.h). */
import { type Family, familyOf, type Ip, ipFromBytes, ipToBytes } from "../../base/addr/index.ts";
import type { Address } from "../objects.ts";
import { addressFamily, ifa, noDuplicateDetection } from "./constants.ts";
import { badMessage, readAttributes } from "./message-reader.ts";
import type { MessageWriter } from "./message-writer.ts";

const headerLength = 8;

export function familyNumber(family: Family): number {
  return family === 4 ? addressFamily.ipv4 : addressFamily.ipv6;
}

export function writeAddress(writer: MessageWriter, entry: Omit<Address, "scope">, scope = 0): void {
  const family = familyOf(entry.ip);
  const bytes = ipToBytes(entry.ip);
  writer.u8(familyNumber(family)).u8(entry.prefix).u8(0).u8(scope).u32(entry.linkIndex);
  writer.attribute(ifa.local, bytes).attribute(ifa.address, bytes);
  if (family === 6) writer.attributeU32(ifa.flags, noDuplicateDetection);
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
  return { linkIndex: body.readUInt32LE(4), ip, prefix: body.readUInt8(1), scope: body.readUInt8(3) };
}

/**
 * Encodes and decodes neighbour and FDB entries, which share one message (RTM_NEWNEIGH, `struct ndmsg`;
 * linux/neighbour.h). An FDB entry has family AF_BRIDGE: `self` with NDA_DST on a VXLAN device, `master` on a
 * port of a bridge. A lasting entry there is `static` (NUD_NOARP), because `permanent` marks the bridge's own.
 */
import { familyOf, ipFromBytes, ipToBytes, macToBytes } from "../../base/addr/index.ts";
import type { FdbEntry, Neighbour } from "../objects.ts";
import { familyNumber } from "./address-codec.ts";
import { addressFamily, nda, neighbourFlag, neighbourState } from "./constants.ts";
import { readMac } from "./link-codec.ts";
import { readAttributes } from "./message-reader.ts";
import type { MessageWriter } from "./message-writer.ts";

const headerLength = 12;

function writeHeader(writer: MessageWriter, family: number, linkIndex = 0, state = 0, flags = 0): void {
  writer.u32(family).u32(linkIndex).u16(state).u8(flags).u8(0);
}

export function writeNeighbour(
  writer: MessageWriter,
  entry: Omit<Neighbour, "linkIndex">,
  linkIndex: number,
): void {
  const family = familyNumber(familyOf(entry.ip));
  const state = entry.permanent ? neighbourState.permanent : neighbourState.reachable;
  writeHeader(writer, family, linkIndex, entry.proxy ? 0 : state, entry.proxy ? neighbourFlag.proxy : 0);
  writer.attribute(nda.destination, ipToBytes(entry.ip));
  if (entry.mac !== undefined && !entry.proxy) writer.attribute(nda.linkAddress, macToBytes(entry.mac));
}

export function writeNeighbourQuery(writer: MessageWriter, isProxy: boolean, linkIndex?: number): void {
  writeHeader(writer, addressFamily.unspec, 0, 0, isProxy ? neighbourFlag.proxy : 0);
  if (linkIndex !== undefined) writer.attributeU32(nda.linkIndex, linkIndex);
}

/** Undefined for Linux's own multicast and loopback entries. @throws KERNEL_BAD_MESSAGE */
export function readNeighbour(body: Buffer): Neighbour | undefined {
  const attributes = readAttributes(body, headerLength);
  const family = body.readUInt8(0);
  const state = body.readUInt16LE(8);
  const address = attributes.get(nda.destination);
  const isIp = family === addressFamily.ipv4 || family === addressFamily.ipv6;
  if (!isIp || !address || state & neighbourState.noArp) return undefined;
  const mac = readMac(attributes.get(nda.linkAddress));
  const isProxy = (body.readUInt8(10) & neighbourFlag.proxy) !== 0;
  return {
    linkIndex: body.readUInt32LE(4),
    ip: ipFromBytes(address),
    ...(mac ? { mac } : {}),
    permanent: !isProxy && (state & neighbourState.permanent) !== 0,
    ...(isProxy ? { proxy: true } : {}),
  };
}

export function writeFdbEntry(
  writer: MessageWriter,
  entry: Omit<FdbEntry, "linkIndex">,
  linkIndex: number,
): void {
  const isVxlan = entry.destination !== undefined;
  const lasting = isVxlan ? neighbourState.permanent : neighbourState.noArp;
  const state = entry.permanent ? lasting : neighbourState.reachable;
  const flags = isVxlan ? neighbourFlag.self : neighbourFlag.master;
  writeHeader(writer, addressFamily.bridge, linkIndex, state, flags);
  writer.attribute(nda.linkAddress, macToBytes(entry.mac));
  if (entry.destination !== undefined) writer.attribute(nda.destination, ipToBytes(entry.destination));
}

export function writeFdbQuery(writer: MessageWriter, linkIndex: number): void {
  writeHeader(writer, addressFamily.bridge);
  writer.attributeU32(nda.linkIndex, linkIndex);
}

/** @throws KERNEL_BAD_MESSAGE */
export function readFdbEntry(body: Buffer): FdbEntry | undefined {
  const attributes = readAttributes(body, headerLength);
  const mac = readMac(attributes.get(nda.linkAddress));
  if (body.readUInt8(0) !== addressFamily.bridge || !mac) return undefined;
  const destination = attributes.get(nda.destination);
  return {
    linkIndex: body.readUInt32LE(4),
    mac,
    ...(destination ? { destination: ipFromBytes(destination) } : {}),
    permanent: (body.readUInt16LE(8) & (neighbourState.permanent | neighbourState.noArp)) !== 0,
  };
}

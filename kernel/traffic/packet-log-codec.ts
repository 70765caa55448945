/**
 * The messages of nflog (linux/netfilter/nfnetlink_log.h), and the headers of a logged packet (RFC 791, RFC 8200). Any
 * sender chooses those headers, so a short or inconsistent packet is never an error.
 */
import { ipFromBytes } from "../../base/addr/index.ts";
import { readTuple } from "../conntrack/flow-codec.ts";
import type { Datagram } from "../kernel.ts";
import { Attributes, readAttributes, readNetworkU32 } from "../netlink/message-reader.ts";
import type { MessageWriter } from "../netlink/message-writer.ts";
import { nftHeaderLength } from "../netlink/nft-queries.ts";
import { type Connection, hasPorts, type LoggedPacket, protocolName } from "./traffic.ts";

/** The high byte is NFNL_SUBSYS_ULOG. */
export const logMessageType = { packet: 0x400, config: 0x401 } as const;
const config = { command: 1, mode: 2, timeout: 4, threshold: 5, flags: 6 } as const;
const nfula = { header: 1, mark: 2, link: 4, bridgePort: 6, payload: 9, prefix: 10, conntrack: 18 } as const;
const bindCommand = 1;
const copyPacket = 2;
const withConntrack = 4;
const ctaOriginal = 1;
const etherTypes = [0x0800, 0x86dd];
/** Enough for the ports behind IPv4 options, or behind the usual IPv6 extension headers. */
const copiedBytes = 128;
/** Linux collects packets for one datagram this long; its default is a second. */
const flushCentiseconds = 5;
/** Hop-by-hop options, routing, fragment and destination options. */
const extensionHeaders = [0, 43, 44, 60];
const fragmentHeader = 44;
const tcpFlags = { offset: 13, syn: 0x02 } as const;

export function writeLogBinding(writer: MessageWriter, group: number): void {
  writeGroup(writer, group)
    .attributeU8(config.command, bindCommand)
    .attribute(config.mode, Uint8Array.of(0, 0, 0, copiedBytes, copyPacket, 0))
    .attribute(config.timeout, Uint8Array.of(0, 0, 0, flushCentiseconds));
}

/** Binds a group whose packets Linux delivers whole, and each at once. */
export function writeWholePacketBinding(writer: MessageWriter, group: number): void {
  writeGroup(writer, group)
    .attributeU8(config.command, bindCommand)
    .attribute(config.mode, Uint8Array.of(0, 0, 0xff, 0xff, copyPacket, 0))
    .attribute(config.threshold, Uint8Array.of(0, 0, 0, 1));
}

/** Undefined unless it is a UDP datagram of IPv4. @throws KERNEL_BAD_MESSAGE */
export function readLoggedDatagram(body: Buffer): Datagram | undefined {
  const packet = readAttributes(body, nftHeaderLength).get(nfula.payload);
  const header = packet && (packet[0] ?? 0) >> 4 === 4 ? readIpv4(packet) : undefined;
  if (!header || protocolName(header.protocol) !== "udp" || header.transport.length < 8) return undefined;
  return {
    source: ipFromBytes(header.source),
    sourcePort: header.transport.readUInt16BE(0),
    destination: ipFromBytes(header.destination),
    port: header.transport.readUInt16BE(2),
    payload: header.transport.subarray(8),
  };
}

/** Asks for the conntrack entry of each packet. */
export function writeLogConntrack(writer: MessageWriter, group: number): void {
  writeGroup(writer, group).attribute(config.flags, Uint8Array.of(0, withConntrack));
}

function writeGroup(writer: MessageWriter, group: number): MessageWriter {
  return writer
    .zeros(2)
    .u8(group >> 8)
    .u8(group & 0xff);
}

/** Undefined unless it is an IP packet. @throws KERNEL_BAD_MESSAGE */
export function readLoggedPacket(body: Buffer): LoggedPacket | undefined {
  const attributes = readAttributes(body, nftHeaderLength);
  const header = attributes.get(nfula.header);
  const payload = attributes.get(nfula.payload);
  const isIp = header !== undefined && header.length >= 2 && etherTypes.includes(header.readUInt16BE());
  const packet = isIp && payload ? readPacket(payload) : undefined;
  if (!packet) return undefined;
  const entry = attributes.get(nfula.conntrack);
  const original = entry && readTuple(new Attributes(entry, 0).get(ctaOriginal))?.tuple;
  const isTranslated =
    original?.source === packet.source &&
    (original.destination !== packet.destination || original.destinationPort !== packet.destinationPort);
  return {
    connection: isTranslated
      ? { ...packet, dialled: { address: original.destination, port: original.destinationPort } }
      : packet,
    mark: namedMark(attributes.get(nfula.prefix)) ?? readNetworkU32(attributes, nfula.mark) ?? 0,
    linkIndex: readNetworkU32(attributes, nfula.bridgePort) ?? readNetworkU32(attributes, nfula.link) ?? 0,
  };
}

/** A rule that must leave the packet's mark alone logs with the prefix `mark NUMBER`. */
function namedMark(prefix: Buffer | undefined): number | undefined {
  const [, digits] = /^mark (\d+)/.exec(prefix?.toString("latin1") ?? "") ?? [];
  return digits === undefined ? undefined : Number(digits);
}

interface IpHeader {
  readonly source: Buffer;
  readonly destination: Buffer;
  readonly protocol: number;
  /** The bytes after all IP headers; none for a later fragment. */
  readonly transport: Buffer;
}

/** The ports are 0 if the bytes do not contain them. */
export function readPacket(bytes: Buffer): Connection | undefined {
  const version = (bytes[0] ?? 0) >> 4;
  const header = version === 4 ? readIpv4(bytes) : version === 6 ? readIpv6(bytes) : undefined;
  if (!header) return undefined;
  const protocol = protocolName(header.protocol);
  const showsPorts = hasPorts(protocol) && header.transport.length >= 4;
  const flags = protocol === "tcp" ? header.transport[tcpFlags.offset] : undefined;
  return {
    protocol,
    source: ipFromBytes(header.source),
    sourcePort: showsPorts ? header.transport.readUInt16BE(0) : 0,
    destination: ipFromBytes(header.destination),
    destinationPort: showsPorts ? header.transport.readUInt16BE(2) : 0,
    ...(flags !== undefined && (flags & tcpFlags.syn) === 0 && { isPickedUp: true }),
  };
}

function readIpv4(bytes: Buffer): IpHeader | undefined {
  if (bytes.length < 20) return undefined;
  const isLaterFragment = (bytes.readUInt16BE(6) & 0x1fff) !== 0;
  return {
    source: bytes.subarray(12, 16),
    destination: bytes.subarray(16, 20),
    protocol: bytes.readUInt8(9),
    transport: bytes.subarray(isLaterFragment ? bytes.length : (bytes.readUInt8(0) & 0xf) * 4),
  };
}

function readIpv6(bytes: Buffer): IpHeader | undefined {
  if (bytes.length < 40) return undefined;
  let protocol = bytes.readUInt8(6);
  let rest = bytes.subarray(40);
  while (extensionHeaders.includes(protocol) && rest.length >= 8) {
    const isFragment = protocol === fragmentHeader;
    const length = isFragment ? 8 : (rest.readUInt8(1) + 1) * 8;
    const isLaterFragment = isFragment && rest.readUInt16BE(2) >> 3 !== 0;
    protocol = rest.readUInt8(0);
    rest = rest.subarray(isLaterFragment ? rest.length : length);
  }
  return { source: bytes.subarray(8, 24), destination: bytes.subarray(24, 40), protocol, transport: rest };
}

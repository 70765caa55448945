/**
 * Builds packets with their IP header, as a raw socket sends them (RFC 791, RFC 8200, RFC 768, RFC 9293). Linux fills
 * in the IPv4 header's identification and checksum (raw(7)). The checksums of UDP and TCP are computed here.
 */
import { familyOf, type Ip, ipFromBytes, ipToBytes } from "../../base/addr/index.ts";
import type { Datagram, ReceivedReset, SynSegment } from "../kernel.ts";

interface Transport {
  readonly protocol: number;
  readonly checksumAt: number;
  readonly hopLimit: number;
  readonly flags4: number;
  readonly ecn4?: number;
}

const dontFragment = 0x4000;
/** The hop limit lets a packet travel at most one hop beyond `nextHop`. */
const udp: Transport = { protocol: 17, checksumAt: 6, hopLimit: 2, flags4: 0 };
const tcp: Transport = { protocol: 6, checksumAt: 16, hopLimit: 64, flags4: dontFragment };
const ipHeaderBytes = { 4: 20, 6: 40 } as const;
const udpHeaderBytes = 8;
const tcpHeaderBytes = 20;
/** Firewalls may drop a SYN without a maximum segment size. This option has 1,220 bytes. */
const synOptions = Uint8Array.of(2, 4, 4, 196);
const synHeaderBytes = tcpHeaderBytes + synOptions.length;
const tcpFlag = { syn: 2, reset: 4, ack: 16 } as const;

export function packetBytes(
  { source, destination, sourcePort, port, payload, ecn = 0 }: Datagram,
  hopLimit = udp.hopLimit,
): Buffer {
  const datagram = Buffer.alloc(udpHeaderBytes + payload.length);
  datagram.writeUInt16BE(sourcePort, 0);
  datagram.writeUInt16BE(port, 2);
  datagram.writeUInt16BE(datagram.length, 4);
  datagram.set(payload, udpHeaderBytes);
  return withIpHeader(source, destination, { ...udp, hopLimit, ecn4: ecn }, datagram);
}

/** The payload is zeros. A reset acknowledges the SYN flag and the payload (RFC 9293 section 3.10.7.1). */
export function synBytes({
  source,
  destination,
  sourcePort,
  port,
  window,
  bytes,
  ack,
  isReset,
}: SynSegment): Buffer {
  const segment = Buffer.alloc(bytes - ipHeaderBytes[familyOf(source)]);
  segment.writeUInt16BE(sourcePort, 0);
  segment.writeUInt16BE(port, 2);
  segment.writeUInt32BE((ack - 1 - (segment.length - synHeaderBytes)) >>> 0, 4);
  segment.writeUInt8((synHeaderBytes / 4) << 4, 12);
  if (isReset) segment.writeUInt32BE(ack, 8);
  segment.writeUInt8(isReset ? tcpFlag.reset | tcpFlag.ack : tcpFlag.syn, 13);
  segment.writeUInt16BE(window, 14);
  segment.set(synOptions, tcpHeaderBytes);
  return withIpHeader(source, destination, tcp, segment);
}

/** Returns undefined for anything but a TCP reset. */
export function readReset(packet: Buffer): ReceivedReset | undefined {
  const [first = 0] = packet;
  const [protocolAt, sourceAt, sourceBytes, tcpAt] =
    first >> 4 === 4 ? [9, 12, 4, (first & 0xf) * 4] : [6, 8, 16, ipHeaderBytes[6]];
  if (packet.length < Math.max(tcpAt, ipHeaderBytes[4]) + tcpHeaderBytes) return undefined;
  if (packet[protocolAt] !== tcp.protocol || !(packet.readUInt8(tcpAt + 13) & tcpFlag.reset))
    return undefined;
  const source = ipFromBytes(packet.subarray(sourceAt, sourceAt + sourceBytes));
  return { source, ack: packet.readUInt32BE(tcpAt + 8) };
}

/** Completes a packet that does not pass a raw socket. */
export function withHeaderChecksum(packet: Buffer): Buffer {
  if (packet.readUInt8(0) >> 4 === 4)
    packet.writeUInt16BE(~folded(sumOfWords(packet.subarray(0, ipHeaderBytes[4]))) & 0xffff, 10);
  return packet;
}

export function withIpHeader(source: Ip, destination: Ip, transport: Transport, body: Buffer): Buffer {
  const addresses = Buffer.concat([ipToBytes(source), ipToBytes(destination)]);
  const sum = sumOfWords(addresses) + transport.protocol + body.length + sumOfWords(body);
  body.writeUInt16BE(~folded(sum) & 0xffff || 0xffff, transport.checksumAt);
  const header = (familyOf(source) === 4 ? header4 : header6)(transport, body.length);
  return Buffer.concat([header, addresses, body]);
}

function header4({ protocol, hopLimit, flags4, ecn4 = 0 }: Transport, payloadBytes: number): Buffer {
  const header = Buffer.alloc(12);
  header.writeUInt8(0x45, 0);
  header.writeUInt8(ecn4, 1);
  header.writeUInt16BE(ipHeaderBytes[4] + payloadBytes, 2);
  header.writeUInt16BE(flags4, 6);
  header.writeUInt8(hopLimit, 8);
  header.writeUInt8(protocol, 9);
  return header;
}

function header6({ protocol, hopLimit }: Transport, payloadBytes: number): Buffer {
  const header = Buffer.alloc(8);
  header.writeUInt8(0x60, 0);
  header.writeUInt16BE(payloadBytes, 4);
  header.writeUInt8(protocol, 6);
  header.writeUInt8(hopLimit, 7);
  return header;
}

function sumOfWords(bytes: Uint8Array): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at += 2) sum += ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
  return sum;
}

function folded(sum: number): number {
  let rest = sum;
  while (rest > 0xffff) rest = (rest & 0xffff) + Math.floor(rest / 0x10000);
  return rest;
}

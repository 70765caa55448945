/**
 * Builds one UDP packet with its IP header, as a raw socket sends it (RFC 791, RFC 8200, RFC 768). Linux fills
 * in the IPv4 header's length, identification and checksum (raw(7)). The UDP checksum is computed here, because
 * IPv6 requires it.
 */
import { familyOf, ipToBytes } from "../../base/addr/index.ts";
import type { OutgoingPacket } from "../kernel.ts";

const udpProtocol = 17;
const udpHeaderBytes = 8;
const hopLimit = 2;

/** The hop limit lets a packet travel at most one hop beyond `nextHop`. */
export function packetBytes(packet: OutgoingPacket): Buffer {
  const udp = udpBytes(packet);
  const addresses = Buffer.concat([ipToBytes(packet.source), ipToBytes(packet.destination)]);
  const header = familyOf(packet.source) === 4 ? header4(udp.length) : header6(udp.length);
  return Buffer.concat([header, addresses, udp]);
}

function header4(payloadBytes: number): Buffer {
  const header = Buffer.alloc(12);
  header.writeUInt8(0x45, 0);
  header.writeUInt16BE(20 + payloadBytes, 2);
  header.writeUInt8(hopLimit, 8);
  header.writeUInt8(udpProtocol, 9);
  return header;
}

function header6(payloadBytes: number): Buffer {
  const header = Buffer.alloc(8);
  header.writeUInt8(0x60, 0);
  header.writeUInt16BE(payloadBytes, 4);
  header.writeUInt8(udpProtocol, 6);
  header.writeUInt8(hopLimit, 7);
  return header;
}

function udpBytes({ source, destination, sourcePort, port, payload }: OutgoingPacket): Buffer {
  const udp = Buffer.alloc(udpHeaderBytes + payload.length);
  udp.writeUInt16BE(sourcePort, 0);
  udp.writeUInt16BE(port, 2);
  udp.writeUInt16BE(udp.length, 4);
  udp.set(payload, udpHeaderBytes);
  const sum = onesComplementSum([ipToBytes(source), ipToBytes(destination), udp]) + udpProtocol + udp.length;
  udp.writeUInt16BE(~folded(sum) & 0xffff || 0xffff, 6);
  return udp;
}

/** Sums 16-bit words; each part but the last must have an even length. */
function onesComplementSum(parts: readonly Uint8Array[]): number {
  let sum = 0;
  for (const part of parts) for (const [i, byte] of part.entries()) sum += i % 2 === 0 ? byte << 8 : byte;
  return sum;
}

function folded(sum: number): number {
  let rest = sum;
  while (rest > 0xffff) rest = (rest & 0xffff) + Math.floor(rest / 0x10000);
  return rest;
}

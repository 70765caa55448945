/** Flows and filters of conntrack in netlink, from linux/netfilter/nfnetlink_conntrack.h. */
import { familyOf, type Ip, ipFromBytes, ipToBytes } from "../../base/addr/index.ts";
import { addressFamily } from "../netlink/constants.ts";
import { Attributes, readAttributes, readNetworkU32, readPort, readU8 } from "../netlink/message-reader.ts";
import type { MessageWriter } from "../netlink/message-writer.ts";
import type { Flow, FlowFilter, FlowProtocol, FlowTuple } from "./flow.ts";

const nested = 0x8000;
/** Size of `struct nfgenmsg`, which starts with the address family. */
const headerBytes = 4;
const cta = {
  original: 1,
  reply: 2,
  status: 3,
  protocolInfo: 4,
  mark: 8,
  id: 12,
  zone: 18,
  filter: 25,
} as const;
const ctaTuple = { ip: 1, protocol: 2 } as const;
const ctaIp = { source4: 1, destination4: 2, source6: 3, destination6: 4 } as const;
const ctaProtocol = { number: 1, sourcePort: 2, destinationPort: 3 } as const;
/** CTA_FILTER_ORIG_FLAGS, CTA_FILTER_REPLY_FLAGS, and the fields that their bits select. */
const ctaFilter = { original: 1, reply: 2 } as const;
const field = { source: 1, destination: 2, protocol: 8, destinationPort: 32 } as const;
const status = { seenReply: 2, assured: 4 } as const;
/** TCP_CONNTRACK_FIN_WAIT and TCP_CONNTRACK_CLOSE. */
const closingStates = { first: 4, last: 8 } as const;
/** CTA_PROTOINFO_TCP, its CTA_PROTOINFO_TCP_STATE and CTA_PROTOINFO_TCP_FLAGS_ORIGINAL, and IP_CT_TCP_FLAG_…. */
const tcpInfo = { tcp: 1, state: 1, originalFlags: 4, windowScale: 0x01, liberal: 0x08 } as const;

const protocolNumbers: Readonly<Record<FlowProtocol, number>> = { tcp: 6, udp: 17, sctp: 132 };
const protocolNames: Readonly<Record<number, FlowProtocol>> = { 6: "tcp", 17: "udp", 132: "sctp" };

/**
 * Writes the request for a dump; without a filter, of both families. IPv6 addresses are left out: until commit
 * 1ae2d094b020, Linux inverted their comparison.
 */
export function writeFlowQuery(writer: MessageWriter, filter: FlowFilter | undefined): void {
  if (!filter) {
    writer.zeros(headerBytes);
    return;
  }
  const { family, port } = filter;
  const { client, server, destination }: Partial<FlowFilter> = family === 4 ? filter : {};
  writer.u8(family === 4 ? addressFamily.ipv4 : addressFamily.ipv6).zeros(headerBytes - 1);
  const portOf = (direction: string) => (port?.direction === direction ? port : undefined);
  const original = writeTuple(writer, cta.original, client, destination, portOf("original"));
  const reply = writeTuple(writer, cta.reply, server, undefined, portOf("reply"));
  writer.nest(cta.filter | nested, () => {
    writer.attributeU32(ctaFilter.original, original);
    writer.attributeU32(ctaFilter.reply, reply);
  });
}

/** Returns the bits of the fields that it wrote. */
function writeTuple(
  writer: MessageWriter,
  direction: number,
  source?: Ip,
  destination?: Ip,
  port?: FlowFilter["port"],
): number {
  writer.nest(direction | nested, () => {
    writer.nest(ctaTuple.ip | nested, () => {
      if (source) writer.attribute(ctaIp.source4, ipToBytes(source));
      if (destination) writer.attribute(ctaIp.destination4, ipToBytes(destination));
    });
    if (!port) return;
    writer.nest(ctaTuple.protocol | nested, () => {
      writer.attributeU8(ctaProtocol.number, protocolNumbers[port.protocol]);
      writer.attributePort(ctaProtocol.destinationPort, port.number);
    });
  });
  return (
    (source ? field.source : 0) |
    (destination ? field.destination : 0) |
    (port ? field.protocol | field.destinationPort : 0)
  );
}

/**
 * Writes the request that deletes a listed flow. It repeats the kernel's own tuple, so it works for every protocol.
 * Linux would delete all flows for a request without a tuple; `readFlow` returns no such flow.
 */
export function writeFlowDeletion(writer: MessageWriter, listed: Buffer): void {
  const attributes = readAttributes(listed, headerBytes);
  writer.u8(listed.readUInt8(0)).zeros(headerBytes - 1);
  writer.attribute(cta.original | nested, attributes.get(cta.original) ?? new Uint8Array());
  const id = attributes.get(cta.id);
  if (id) writer.attribute(cta.id, id);
}

/** Writes the request for the flow whose replies answer this packet. */
export function writeFlowLookup(writer: MessageWriter, protocol: FlowProtocol, sent: FlowTuple): void {
  const isIpv4 = familyOf(sent.source) === 4;
  writer.u8(isIpv4 ? addressFamily.ipv4 : addressFamily.ipv6).zeros(headerBytes - 1);
  writer.nest(cta.reply | nested, () => {
    writer.nest(ctaTuple.ip | nested, () => {
      writer.attribute(isIpv4 ? ctaIp.source4 : ctaIp.source6, ipToBytes(sent.destination));
      writer.attribute(isIpv4 ? ctaIp.destination4 : ctaIp.destination6, ipToBytes(sent.source));
    });
    writer.nest(ctaTuple.protocol | nested, () => {
      writer.attributeU8(ctaProtocol.number, protocolNumbers[protocol]);
      writer.attributePort(ctaProtocol.sourcePort, sent.destinationPort);
      writer.attributePort(ctaProtocol.destinationPort, sent.sourcePort);
    });
  });
}

/** Returns undefined for a flow of another zone, whose addresses are not those of the host. @throws KERNEL_BAD_MESSAGE */
export function readFlow(listed: Buffer): Flow | undefined {
  const attributes = readAttributes(listed, headerBytes);
  const original = readTuple(attributes.get(cta.original));
  const reply = readTuple(attributes.get(cta.reply));
  if (!original || !reply || attributes.get(cta.zone)) return undefined;
  // The status is in network byte order.
  const bits = attributes.get(cta.status)?.at(3) ?? 0;
  const mark = readNetworkU32(attributes, cta.mark);
  const state = tcpByte(attributes.get(cta.protocolInfo), tcpInfo.state);
  return {
    protocol: protocolNames[original.protocol] ?? "other",
    original: original.tuple,
    reply: reply.tuple,
    isReplied: (bits & status.seenReply) !== 0,
    isAssured: (bits & status.assured) !== 0,
    ...(isPickedUp(attributes.get(cta.protocolInfo)) && { isPickedUp: true }),
    ...(state >= closingStates.first && state <= closingStates.last && { isClosing: true }),
    ...(mark && { mark }),
  };
}

/** Linux turns off the check of the window for such a connection, because only a handshake shows its scale. */
export function isPickedUp(protocolInfo: Buffer | undefined): boolean {
  const flags = tcpByte(protocolInfo, tcpInfo.originalFlags);
  return (flags & (tcpInfo.liberal | tcpInfo.windowScale)) === tcpInfo.liberal;
}

function tcpByte(protocolInfo: Buffer | undefined, attribute: number): number {
  const tcp = protocolInfo && new Attributes(protocolInfo, 0).get(tcpInfo.tcp);
  return (tcp && new Attributes(tcp, 0).get(attribute)?.at(0)) ?? 0;
}

/** @throws KERNEL_BAD_MESSAGE */
export function readTuple(bytes: Buffer | undefined): { protocol: number; tuple: FlowTuple } | undefined {
  const parts = bytes && new Attributes(bytes, 0);
  const ipPart = parts?.get(ctaTuple.ip);
  const protocolPart = parts?.get(ctaTuple.protocol);
  if (!ipPart || !protocolPart) return undefined;
  const ips = new Attributes(ipPart, 0);
  const ports = new Attributes(protocolPart, 0);
  const source = ips.get(ctaIp.source4) ?? ips.get(ctaIp.source6);
  const destination = ips.get(ctaIp.destination4) ?? ips.get(ctaIp.destination6);
  if (!source || !destination) return undefined;
  return {
    protocol: readU8(ports, ctaProtocol.number) ?? 0,
    tuple: {
      source: ipFromBytes(source),
      sourcePort: readPort(ports, ctaProtocol.sourcePort) ?? 0,
      destination: ipFromBytes(destination),
      destinationPort: readPort(ports, ctaProtocol.destinationPort) ?? 0,
    },
  };
}

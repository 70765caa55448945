/**
 * The generic netlink messages of WireGuard. An attribute's length has 16 bits, so a large change is split into several
 * messages, and Linux splits a large dump likewise, even within a peer.
 *
 * Source: include/uapi/linux/wireguard.h in Linux.
 */
import {
  type Cidr,
  cidrFamily,
  cidrFirst,
  cidrFromIp,
  cidrPrefix,
  ipFromBytes,
  ipToBytes,
} from "../../base/addr/index.ts";
import { type Attributes, badMessage, readAttributes, readU8 } from "../netlink/message-reader.ts";
import type { MessageWriter } from "../netlink/message-writer.ts";
import { addressFamily, socketAddress } from "../packets/socket-address.ts";
import type {
  UdpEndpoint,
  WireguardChange,
  WireguardPeer,
  WireguardPeerChange,
  WireguardState,
} from "./device.ts";

const command = { get: 0, set: 1 } as const;
const ofDevice = { name: 2, privateKey: 3, port: 6, peers: 8 } as const;
const ofPeer = {
  publicKey: 1,
  flags: 3,
  endpoint: 4,
  keepalive: 5,
  handshake: 6,
  receivedBytes: 7,
  allowed: 9,
} as const;
const ofPrefix = { family: 1, ip: 2, length: 3 } as const;
const peerFlag = { remove: 1, replaceAllowed: 2 } as const;
/** NLA_F_NESTED, which this family requires. */
const nested = 0x8000;
/** A prefix takes at most 40 bytes. */
const prefixesPerMessage = 1000;
export const genericHeaderBytes = 4;

type Write = (writer: MessageWriter) => void;

/** Writes `struct genlmsghdr` with version 1. */
export function writeGenericHeader(writer: MessageWriter, commandNumber: number): MessageWriter {
  return writer.u8(commandNumber).u8(1).u16(0);
}

export function writeQuery(writer: MessageWriter, name: string): void {
  writeGenericHeader(writer, command.get).attributeText(ofDevice.name, name);
}

/** Returns one message for the device itself, and at least one per peer. */
export function changeMessages(name: string, { privateKey, port, peers }: WireguardChange): Write[] {
  const begin = (writer: MessageWriter) =>
    writeGenericHeader(writer, command.set).attributeText(ofDevice.name, name);
  const own: Write = (writer) => {
    begin(writer);
    if (privateKey !== undefined) writer.attribute(ofDevice.privateKey, Buffer.from(privateKey, "base64"));
    if (port !== undefined) writer.attribute(ofDevice.port, u16(port));
  };
  const others = peers.flatMap(split).map(
    (peer): Write =>
      (writer) => {
        begin(writer).nest(nested | ofDevice.peers, () => writer.nest(nested, () => writePeer(writer, peer)));
      },
  );
  return [own, ...others];
}

function split(peer: WireguardPeerChange): WireguardPeerChange[] {
  const { publicKey, allowed = [] } = peer;
  if (allowed.length <= prefixesPerMessage) return [peer];
  const rest = split({ publicKey, allowed: allowed.slice(prefixesPerMessage) });
  return [{ ...peer, allowed: allowed.slice(0, prefixesPerMessage) }, ...rest];
}

function writePeer(writer: MessageWriter, peer: WireguardPeerChange): void {
  const { publicKey, isRemoved, replacesAllowed, endpoint, keepaliveSeconds, allowed = [] } = peer;
  writer.attribute(ofPeer.publicKey, Buffer.from(publicKey, "base64"));
  writer.attributeU32(
    ofPeer.flags,
    (isRemoved ? peerFlag.remove : 0) | (replacesAllowed ? peerFlag.replaceAllowed : 0),
  );
  if (endpoint) writer.attribute(ofPeer.endpoint, socketAddress(endpoint.ip, endpoint.port));
  if (keepaliveSeconds !== undefined) writer.attribute(ofPeer.keepalive, u16(keepaliveSeconds));
  writer.nest(nested | ofPeer.allowed, () => {
    for (const prefix of allowed) writer.nest(nested, () => writePrefix(writer, prefix));
  });
}

function writePrefix(writer: MessageWriter, prefix: Cidr): void {
  writer.attribute(ofPrefix.family, u16(addressFamily[cidrFamily(prefix)]));
  writer.attribute(ofPrefix.ip, ipToBytes(cidrFirst(prefix)));
  writer.attributeU8(ofPrefix.length, cidrPrefix(prefix));
}

/** Reads the messages of a dump. @throws KERNEL_BAD_MESSAGE */
export function readState(bodies: readonly Buffer[]): WireguardState {
  const messages = bodies.map((body) => readAttributes(body, genericHeaderBytes));
  const peers = new Map<string, WireguardPeer>();
  for (const peer of messages.flatMap((message) => readList(message, ofDevice.peers)).map(readPeer)) {
    const begun = peers.get(peer.publicKey);
    peers.set(peer.publicKey, begun ? { ...begun, allowed: [...begun.allowed, ...peer.allowed] } : peer);
  }
  const [first] = messages;
  const privateKey = first?.get(ofDevice.privateKey)?.toString("base64");
  const port = first?.get(ofDevice.port)?.readUInt16LE() ?? 0;
  return { ...(privateKey !== undefined && { privateKey }), port, peers: [...peers.values()] };
}

function readPeer(peer: Attributes): WireguardPeer {
  const endpoint = peer.get(ofPeer.endpoint);
  const lastHandshakeMs = 1000 * Number(peer.get(ofPeer.handshake)?.readBigInt64LE() ?? 0);
  return {
    publicKey: required(peer, ofPeer.publicKey).toString("base64"),
    ...(endpoint && { endpoint: readEndpoint(endpoint) }),
    keepaliveSeconds: peer.get(ofPeer.keepalive)?.readUInt16LE() ?? 0,
    allowed: readList(peer, ofPeer.allowed).map((prefix) =>
      cidrFromIp(ipFromBytes(required(prefix, ofPrefix.ip)), readU8(prefix, ofPrefix.length) ?? 0),
    ),
    receivedBytes: Number(peer.get(ofPeer.receivedBytes)?.readBigUInt64LE() ?? 0),
    ...(lastHandshakeMs > 0 && { lastHandshakeMs }),
  };
}

function readEndpoint(address: Buffer): UdpEndpoint {
  const bytes =
    address.readUInt16LE() === addressFamily[4] ? address.subarray(4, 8) : address.subarray(8, 24);
  return { ip: ipFromBytes(bytes), port: address.readUInt16BE(2) };
}

/** Reads a nest of nests. Their types carry no meaning, and their lengths are multiples of four. */
function readList(attributes: Attributes, type: number): Attributes[] {
  const items: Attributes[] = [];
  let rest = attributes.get(type);
  while (rest && rest.length >= 4) {
    const length = rest.readUInt16LE();
    items.push(readAttributes(rest.subarray(0, length), 4));
    rest = rest.subarray(length);
  }
  return items;
}

function required(attributes: Attributes, type: number): Buffer {
  const value = attributes.get(type);
  if (!value) throw badMessage("a WireGuard peer", `attribute ${type} is missing`);
  return value;
}

function u16(value: number): Uint8Array {
  return Uint8Array.of(value & 0xff, value >> 8);
}

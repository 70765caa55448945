/**
 * Sends one ICMP echo request and waits for the reply (RFC 792, RFC 4443), from any network namespace and without a
 * program there. Linux answers it without a server, so a reply proves the path in both directions. The packet must not
 * be fragmented, so a long one also proves the path's MTU.
 *
 * The socket is read every few milliseconds for a bounded time, because Node cannot wait for a raw socket.
 */
import { randomBytes } from "node:crypto";
import { type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import { closeDescriptor, openSocket, receive, sendTo } from "../libc/libc.ts";
import { withinNetns, withNetns } from "../libc/netns.ts";
import type { NetnsPath } from "../objects.ts";
import { refusal } from "../refusal.ts";
import { ignorePathMtu } from "./path-mtu.ts";
import { addressFamily, socketAddress } from "./socket-address.ts";

export interface ProbeOptions {
  /** Default: the namespace of the process. */
  readonly netns?: NetnsPath;
  readonly to: Ip;
  readonly timeoutMs: number;
}

export type ProbeResult =
  | { readonly kind: "reply"; readonly tookMs: number }
  /** TCP: the host answered that nothing listens on the port. */
  | { readonly kind: "refused"; readonly tookMs: number }
  | { readonly kind: "silence" }
  /** Linux here, or a router on the path, reported an error. */
  | { readonly kind: "error"; readonly reason: string };

const pollMs = 3;
const raw = 3;
const nonBlocking = 0x800;
const protocols = { 4: 1, 6: 58 } as const;
const requestType = { 4: 8, 6: 128 } as const;
const replyType = { 4: 0, 6: 129 } as const;
const headerBytes = { 4: 20, 6: 40 } as const;
const icmpBytes = 8;
const nonceBytes = 8;
const eAgain = 11;

/** @param packetBytes size of the whole IP packet @throws KERNEL_NO_NETNS, KERNEL_REFUSED */
export async function echo({
  netns,
  to,
  timeoutMs,
  packetBytes = 64,
}: ProbeOptions & { readonly packetBytes?: number }): Promise<ProbeResult> {
  const family = familyOf(to);
  const open = () => openSocket(addressFamily[family], raw | nonBlocking, protocols[family]);
  const fd = netns === undefined ? open() : withNetns(netns, (inside) => withinNetns(inside, open));
  try {
    ignorePathMtu(fd, family);
    const nonce = randomBytes(nonceBytes);
    const request = requestOf(family, nonce, packetBytes);
    const startMs = performance.now();
    const sent = sendTo(fd, request, socketAddress(to, 0));
    if (sent < 0) return { kind: "error", reason: reasonOf(-sent) };
    const buffer = Buffer.alloc(packetBytes + 256);
    while (performance.now() - startMs < timeoutMs) {
      const length = receive(fd, buffer);
      if (length === -eAgain) await new Promise((resolve) => setTimeout(resolve, pollMs));
      else if (length < 0) return { kind: "error", reason: reasonOf(-length) };
      else {
        const found = readAnswer(family, buffer.subarray(0, length), nonce);
        if (found === "reply") return { kind: "reply", tookMs: performance.now() - startMs };
        if (found !== undefined) return { kind: "error", reason: found };
      }
    }
    return { kind: "silence" };
  } finally {
    closeDescriptor(fd);
  }
}

function requestOf(family: Family, nonce: Buffer, packetBytes: number): Buffer {
  const packet = Buffer.alloc(Math.max(packetBytes - headerBytes[family], icmpBytes + nonceBytes));
  packet.writeUInt8(requestType[family], 0);
  nonce.copy(packet, 4, 0, 4);
  nonce.copy(packet, icmpBytes);
  // Linux computes the checksum of ICMPv6.
  if (family === 4) packet.writeUInt16BE(checksum(packet), 2);
  return packet;
}

/** Returns `reply`, the error that a router reports about this request, or undefined for any other message. */
function readAnswer(family: Family, packet: Buffer, nonce: Buffer): string | undefined {
  const start = family === 4 ? ((packet[0] ?? 0) & 0x0f) * 4 : 0;
  const message = packet.subarray(start);
  const [type = -1, code = 0] = message;
  if (type === replyType[family])
    return message.subarray(icmpBytes, icmpBytes + nonceBytes).equals(nonce) ? "reply" : undefined;
  // An error quotes the start of the packet: its IP header, then type, code, checksum and identifier.
  const quoted = message.subarray(icmpBytes + headerBytes[family]);
  if (quoted[0] !== requestType[family] || !quoted.subarray(4, 8).equals(nonce.subarray(0, 4)))
    return undefined;
  return errorText(family, type, code);
}

function errorText(family: Family, type: number, code: number): string | undefined {
  if (family === 4) {
    if (type === 11) return "the packet is in a routing loop";
    if (type !== 3) return undefined;
    if (code === 4) return "the packet is longer than the MTU of the path";
    return [9, 10, 13].includes(code)
      ? "a firewall rejects the packet"
      : code === 3
        ? "a firewall rejects the packet, or the host does not answer"
        : "a router has no route to the address, or the host does not answer";
  }
  if (type === 3) return "the packet is in a routing loop";
  if (type === 2) return "the packet is longer than the MTU of the path";
  if (type !== 1) return undefined;
  return code === 1 || code === 5
    ? "a firewall rejects the packet"
    : "a router has no route to the address, or the host does not answer";
}

function reasonOf(errno: number): string {
  const { details } = refusal("send a packet", errno);
  const name = String(details["errnoName"]);
  const known: Readonly<Record<string, string>> = {
    ENETUNREACH: "no route to the address",
    EHOSTUNREACH: "the address is unreachable",
    ENETDOWN: "the interface is down",
    EMSGSIZE: "the packet is longer than the MTU of the path",
    EPERM: "a firewall of this host drops the packet",
    EINVAL: "the route is unreachable",
    EACCES: "the route prohibits the packet",
  };
  return known[name] ?? name;
}

/** RFC 1071. */
function checksum(bytes: Buffer): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at += 2) sum += ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}

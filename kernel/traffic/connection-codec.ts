/**
 * Reads a conntrack entry as a connection (linux/netfilter/nfnetlink_conntrack.h).
 *
 * conntrack stores no times unless a sysctl makes every connection pay for them. But each packet restarts the entry's
 * timeout, so the remaining time tells when the last one passed.
 */
import { isPickedUp, readTuple } from "../conntrack/flow-codec.ts";
import { Attributes, readAttributes, readNetworkU32, readU8 } from "../netlink/message-reader.ts";
import { nftHeaderLength } from "../netlink/nft-queries.ts";
import { protocolName, type TrackedConnection } from "./traffic.ts";

const cta = { original: 1, reply: 2, status: 3, protocolInfo: 4, timeout: 7, id: 12, zone: 18 } as const;
const ctaTcp = { info: 1, state: 1 } as const;
const status = { seenReply: 2, assured: 4 } as const;
/** `enum tcp_conntrack`, by the names in the sysctls. */
const tcpStates = "none syn_sent syn_recv established fin_wait close_wait last_ack time_wait close".split(
  " ",
);
/** A connection of a protocol without an end counts as open for this long after a packet. */
export const openIdleMs = 5000;

/** Returns the seconds of `nf_conntrack_NAME`; 0 if there is no such sysctl. */
export type Timeouts = (name: string) => number;

/** Undefined for an entry of another zone. @throws KERNEL_BAD_MESSAGE */
export function readConnection(body: Buffer, timeouts: Timeouts): TrackedConnection | undefined {
  const attributes = readAttributes(body, nftHeaderLength);
  const original = readTuple(attributes.get(cta.original));
  const reply = readTuple(attributes.get(cta.reply))?.tuple;
  if (!original || !reply || attributes.get(cta.zone)) return undefined;
  const { source, sourcePort, destination: address, destinationPort: port } = original.tuple;
  const protocol = protocolName(original.protocol);
  const bits = readNetworkU32(attributes, cta.status) ?? 0;
  const state = readTcpState(attributes);
  const remaining = readNetworkU32(attributes, cta.timeout) ?? 0;
  const timeout = timeouts(timeoutName(original.protocol, state, (bits & status.assured) !== 0));
  // Data in flight shortens the timeout of an established connection.
  const isSending = state === "established" && remaining <= timeouts("tcp_timeout_unacknowledged");
  // Linux rounds the remaining time down.
  const idleMs = isSending ? 0 : Math.max(0, timeout - remaining - 1) * 1000;
  return {
    protocol,
    source,
    sourcePort,
    destination: reply.source,
    destinationPort: reply.sourcePort,
    ...((address !== reply.source || port !== reply.sourcePort) && { dialled: { address, port } }),
    ...(isPickedUp(attributes.get(cta.protocolInfo)) && { isPickedUp: true }),
    id: readNetworkU32(attributes, cta.id) ?? 0,
    isReplied: (bits & status.seenReply) !== 0,
    isOpen: state === undefined ? idleMs < openIdleMs : state === "established",
    idleMs,
  };
}

function readTcpState(attributes: Attributes): string | undefined {
  const info = attributes.get(cta.protocolInfo);
  const tcp = info && new Attributes(info, 0).get(ctaTcp.info);
  return tcp && tcpStates[readU8(new Attributes(tcp, 0), ctaTcp.state) ?? 0];
}

function timeoutName(protocol: number, tcpState: string | undefined, isAssured: boolean): string {
  switch (protocol) {
    case 1:
      return "icmp_timeout";
    case 6:
      return `tcp_timeout_${tcpState}`;
    case 17:
      return isAssured ? "udp_timeout_stream" : "udp_timeout";
    case 58:
      return "icmpv6_timeout";
    case 132:
      return isAssured ? "sctp_timeout_established" : "sctp_timeout_closed";
    default:
      return "generic_timeout";
  }
}

/**
 * Sends TCP SYN segments from any source address, and reads the resets that an nftables rule logs. A reset needs no
 * local address and passes no input filter on its way here. Linux queues the resets until `resets` is called, so the
 * socket never wakes the process.
 *
 * Sources: raw(7), ip(7), ipv6(7), linux/netfilter/nfnetlink_log.h.
 */
import { type Family, familyOf, type Ip, ipToBytes } from "../../base/addr/index.ts";
import { netfilterProtocol } from "../conntrack/flows.ts";
import type { ReceivedReset, SynSocket } from "../kernel.ts";
import { closeDescriptor, openSocket, receive, sendMessage, setSocketOption } from "../libc/libc.ts";
import { readAttributes, readMessages } from "../netlink/message-reader.ts";
import { channelOf, NetlinkSocket, openNetlinkDescriptor } from "../netlink/netlink-socket.ts";
import { nftHeaderLength } from "../netlink/nft-queries.ts";
import { refusal } from "../refusal.ts";
import { logMessageType, writeLogBinding } from "../traffic/packet-log-codec.ts";
import { readReset, synBytes } from "./packet.ts";
import { ignorePathMtu } from "./path-mtu.ts";
import { addressFamily, socketAddress } from "./socket-address.ts";

const raw = 3;
const rawProtocol = 255;
const nonBlocking = 0x800;
const sendBufferForce = [1, 32] as const;
const freeBind6 = [41, 78] as const;
/** Segments wait for 3 s while a neighbour does not answer. They must not block those to other neighbours. */
const sendBufferBytes = 8 * 1024 * 1024;
const receiveBufferBytes = 2 * 1024 * 1024;
const eAgain = 11;
/** Maximum number of datagrams that one call of `resets` reads. */
const datagramsMax = 500;
/** Twice the size of a datagram of nflog. */
const readBytes = 16 * 1024;
/** NFULA_PAYLOAD */
const logPayload = 9;

/** `within` runs its action in the namespace. @throws KERNEL_REFUSED, also if another program reads the log group */
export function openSynSocket(logGroup: number, within: <T>(action: () => T) => T): SynSocket {
  const log = within(() => openLog(logGroup));
  const senders = new Map<Family, number>();
  const buffer = Buffer.alloc(readBytes);
  let isOpen = true;
  return {
    send(segment) {
      if (!isOpen) return;
      const { source, destination } = segment;
      const family = familyOf(source);
      const fd = senders.get(family) ?? within(() => openSender(family));
      senders.set(family, fd);
      const sent = sendMessage(fd, synBytes(segment), socketAddress(destination, 0), routeFrom(source));
      if (sent < 0) throw refusal(`send a packet from ${source} to ${destination}`, -sent);
    },
    resets() {
      const resets: ReceivedReset[] = [];
      for (let count = 0; isOpen && count < datagramsMax; count++) {
        const length = receive(log, buffer);
        if (length === -eAgain) break;
        if (length > 0 && length <= buffer.length) resets.push(...resetsIn(buffer.subarray(0, length)));
      }
      return resets;
    },
    close() {
      if (isOpen) for (const fd of [log, ...senders.values()]) closeDescriptor(fd);
      isOpen = false;
    },
  };
}

function resetsIn(datagram: Buffer): ReceivedReset[] {
  return [...readMessages(datagram)].flatMap(({ type, body }) => {
    const packet = type === logMessageType.packet && readAttributes(body, nftHeaderLength).get(logPayload);
    return (packet && readReset(packet)) || [];
  });
}

/** Returns a descriptor that never blocks. @throws KERNEL_REFUSED */
export function openLog(group: number): number {
  const fd = openNetlinkDescriptor(receiveBufferBytes, {
    protocol: netfilterProtocol,
    typeFlags: nonBlocking,
  });
  try {
    new NetlinkSocket(channelOf(fd)).ask(`read nflog group ${group}`, logMessageType.config, (writer) =>
      writeLogBinding(writer, group),
    );
    return fd;
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}

function openSender(family: Family): number {
  const fd = openSocket(addressFamily[family], raw, rawProtocol);
  try {
    setSocketOption(fd, ...sendBufferForce, new Uint8Array(Int32Array.of(sendBufferBytes).buffer));
    ignorePathMtu(fd, family);
    if (family === 6) setSocketOption(fd, ...freeBind6, Uint8Array.of(1, 0, 0, 0));
    return fd;
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}

/** IP_PKTINFO or IPV6_PKTINFO. Without it, Linux would skip the policy rules for this source. */
function routeFrom(source: Ip): Buffer {
  const [level, type, length, offset] = familyOf(source) === 4 ? [0, 8, 28, 20] : [41, 50, 36, 16];
  const control = Buffer.alloc(Math.ceil(length / 8) * 8);
  control.writeUInt32LE(length, 0);
  control.writeUInt32LE(level, 8);
  control.writeUInt32LE(type, 12);
  control.set(ipToBytes(source), offset);
  return control;
}

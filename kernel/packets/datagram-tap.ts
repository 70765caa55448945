/**
 * Takes UDP datagrams of IPv4 out of the packet path, and puts them back. An nftables rule logs and drops them, and a raw
 * socket in the sender's namespace sends them again, so they meet every filter as before. NFQUEUE would do both, but some
 * kernels lack `nft_queue`.
 *
 * Sources: raw(7), linux/netfilter/nfnetlink_log.h.
 */
import { netfilterProtocol } from "../conntrack/flows.ts";
import type { Datagram, DatagramSender } from "../kernel.ts";
import { closeDescriptor, openSocket, sendTo } from "../libc/libc.ts";
import { subscribe } from "../netlink/subscription.ts";
import { refusal } from "../refusal.ts";
import { logMessageType, readLoggedDatagram, writeWholePacketBinding } from "../traffic/packet-log-codec.ts";
import { packetBytes } from "./packet.ts";
import { addressFamily, socketAddress } from "./socket-address.ts";

type Within = <T>(action: () => T) => T;

const rawNonBlocking = 3 | 0x800;
const rawProtocol = 255;
const restartDelayMs = 100;
/** A flood from one container must leave time for the agent's other work. */
const datagramsPerSecondMax = 5000;

/** @throws KERNEL_REFUSED, also if another program reads the group */
export function tapDatagrams(
  group: number,
  receive: (datagram: Datagram) => void,
  signal: AbortSignal,
  within: Within,
): void {
  subscribe(
    {
      protocol: netfilterProtocol,
      groups: 0,
      restartDelayMs,
      messagesPerSecondMax: datagramsPerSecondMax,
      furtherDatagramsMax: 64,
      configure: (socket) =>
        socket.ask(`read nflog group ${group}`, logMessageType.config, (writer) =>
          writeWholePacketBinding(writer, group),
        ),
      onMessage({ type, body }) {
        const datagram = type === logMessageType.packet && readLoggedDatagram(body);
        if (datagram) receive(datagram);
      },
      // The sender of a lost datagram retries.
      lost() {},
    },
    signal,
    within,
  );
}

/** Must be called in the namespace. @throws KERNEL_REFUSED */
export function openDatagramSender(hopLimit: number): DatagramSender {
  const fd = openSocket(addressFamily[4], rawNonBlocking, rawProtocol);
  let isOpen = true;
  return {
    send(datagram) {
      const { destination } = datagram;
      const sent = isOpen ? sendTo(fd, packetBytes(datagram, hopLimit), socketAddress(destination, 0)) : 0;
      if (sent < 0) throw refusal(`send a packet to ${destination}`, -sent);
    },
    close() {
      if (isOpen) closeDescriptor(fd);
      isOpen = false;
    },
  };
}

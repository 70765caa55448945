/**
 * Sends and reads ARP or neighbour discovery on one link, with packet sockets. Linux queues the frames until `receive` is
 * called, so they never wake the process. For IPv6, a filter in the kernel drops all other packets.
 *
 * Sources: packet(7), networking/filter.rst in the kernel's documentation.
 */
import type { LanPort, LanPortOptions, ReceivedLanMessage } from "../kernel.ts";
import {
  attachFilter,
  bindSocket,
  closeDescriptor,
  openSocket,
  receive,
  send,
  setSocketOption,
} from "../libc/libc.ts";
import { messageType } from "../netlink/constants.ts";
import { writeLinkHeader } from "../netlink/link-codec.ts";
import { NetlinkSocket, openChannel } from "../netlink/netlink-socket.ts";
import { refusal, refusedErrno } from "../refusal.ts";
import {
  ethernetBytes,
  etherType,
  icmp6,
  lanFrame,
  ndAt,
  ndType,
  readLanFrame,
  readWrappedFrame,
  wrapFrame,
} from "./lan-frame.ts";

const packetFamily = 17;
const raw = 3;
const nonBlocking = 0x800;
const receiveBufferForce = [1, 33] as const;
const receiveBufferBytes = 2 * 1024 * 1024;
/** Maximum number of frames that one call of `receive` reads. */
const framesMax = 2000;
const frameBytes = 128;
const eAgain = 11;
/** The frame was dropped, as on a link without carrier. */
const eNoBuffers = 105;

/** IFF_LOWER_UP of netdevice(7). */
const linkFlagCarrier = 0x1_0000;

const loadByte = 0x30;
const jumpIfEqual = 0x15;
const keepBytes = 0x06;
/** Instructions of classic BPF: code, jump if true, jump if false, operand. */
const discoveryOnly = [
  [loadByte, 0, 0, ethernetBytes + 6],
  [jumpIfEqual, 0, 4, icmp6.protocol],
  [loadByte, 0, 0, ndAt],
  [jumpIfEqual, 1, 0, ndType.solicitation],
  [jumpIfEqual, 0, 1, ndType.advertisement],
  [keepBytes, 0, 0, frameBytes],
  [keepBytes, 0, 0, 0],
] as const;

/** Must be called in the namespace of the link. @throws KERNEL_REFUSED */
export function openLanPort({ linkIndex, mac, family }: LanPortOptions): LanPort {
  const closers: (() => void)[] = [];
  const close = () => {
    for (const each of closers.splice(0)) each();
  };
  const open = (type: keyof typeof etherType) => {
    const fd = openBound(linkIndex, type);
    closers.push(() => closeDescriptor(fd));
    return fd;
  };
  try {
    const plain = open(family);
    const wrapped = open("wrapped");
    const netlink = new NetlinkSocket(openChannel());
    closers.push(() => netlink.close());
    const buffer = Buffer.alloc(frameBytes);
    const isOpen = () => closers.length > 0;
    return {
      send(message) {
        const put = (fd: number, frame: Buffer) => {
          const sent = isOpen() ? send(fd, frame, frame.length) : 0;
          if (sent < 0 && sent !== -eNoBuffers) throw refusal(`ask the LAN for ${message.target}`, -sent);
        };
        const frame = lanFrame(mac, message);
        put(plain, frame);
        if (message.note) put(wrapped, wrapFrame(frame));
      },
      receive: () =>
        isOpen() ? [...drain(plain, buffer, readLanFrame), ...drain(wrapped, buffer, readWrappedFrame)] : [],
      hasCarrier: () => isOpen() && hasCarrier(netlink, linkIndex),
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

function drain(fd: number, buffer: Buffer, read: typeof readLanFrame): readonly ReceivedLanMessage[] {
  const messages: ReceivedLanMessage[] = [];
  for (let count = 0; count < framesMax; count++) {
    const length = receive(fd, buffer);
    if (length === -eAgain) break;
    const message = length > 0 && read(buffer.subarray(0, length));
    if (message) messages.push(message);
  }
  return messages;
}

/** Any other failure says nothing about the link, and must not cost the node its addresses. */
export function hasCarrier(netlink: NetlinkSocket, linkIndex: number): boolean {
  try {
    const answer = netlink.ask("ip link show", messageType.getLink, (writer) =>
      writeLinkHeader(writer, linkIndex),
    );
    return !answer || (answer.body.readUInt32LE(8) & linkFlagCarrier) !== 0;
  } catch (error) {
    return refusedErrno(error) !== "ENODEV";
  }
}

/** The socket receives nothing before it is bound, so no frame precedes the filter. */
function openBound(linkIndex: number, type: keyof typeof etherType): number {
  const fd = openSocket(packetFamily, raw | nonBlocking, 0);
  try {
    setSocketOption(fd, ...receiveBufferForce, new Uint8Array(Int32Array.of(receiveBufferBytes).buffer));
    if (type === 6) attachFilter(fd, discoveryOnly);
    const address = Buffer.alloc(20);
    address.writeUInt16LE(packetFamily, 0);
    address.writeUInt16BE(etherType[type], 2);
    address.writeInt32LE(linkIndex, 4);
    bindSocket(fd, address);
    return fd;
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}

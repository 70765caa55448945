/**
 * Sends and reads ARP or neighbour discovery on one link, with a packet socket. Linux queues the frames until `receive` is
 * called, so the socket never wakes the process. For IPv6, a filter in the kernel drops all other packets.
 *
 * Sources: packet(7), networking/filter.rst in the kernel's documentation.
 */
import type { Family } from "../../base/addr/index.ts";
import type { LanPort, LanPortOptions, ReceivedLanMessage } from "../kernel.ts";
import {
  attachFilter,
  bindSocket,
  closeDescriptor,
  openSocket,
  receive,
  send,
  setSocketOption,
} from "../libc/index.ts";
import { refusal } from "../refusal.ts";
import { ethernetBytes, etherType, icmp6, lanFrame, ndAt, ndType, readLanFrame } from "./lan-frame.ts";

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
  const fd = openBound(linkIndex, family);
  const buffer = Buffer.alloc(frameBytes);
  let isOpen = true;
  return {
    send(message) {
      const frame = lanFrame(mac, message);
      const sent = isOpen ? send(fd, frame, frame.length) : 0;
      if (sent < 0 && sent !== -eNoBuffers) throw refusal(`ask the LAN for ${message.target}`, -sent);
    },
    receive() {
      const messages: ReceivedLanMessage[] = [];
      for (let count = 0; isOpen && count < framesMax; count++) {
        const length = receive(fd, buffer);
        if (length === -eAgain) break;
        const message = length > 0 && readLanFrame(buffer.subarray(0, length));
        if (message) messages.push(message);
      }
      return messages;
    },
    close() {
      if (isOpen) closeDescriptor(fd);
      isOpen = false;
    },
  };
}

/** The socket receives nothing before it is bound, so no frame precedes the filter. */
function openBound(linkIndex: number, family: Family): number {
  const fd = openSocket(packetFamily, raw | nonBlocking, 0);
  try {
    setSocketOption(fd, ...receiveBufferForce, new Uint8Array(Int32Array.of(receiveBufferBytes).buffer));
    if (family === 6) attachFilter(fd, discoveryOnly);
    const address = Buffer.alloc(20);
    address.writeUInt16LE(packetFamily, 0);
    address.writeUInt16BE(etherType[family], 2);
    address.writeInt32LE(linkIndex, 4);
    bindSocket(fd, address);
    return fd;
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}

/**
 * Sends and receives UDP on one link with arbitrary addresses. Linux routes a raw packet with its own IP header
 * by the address given to sendto(2), not by the one in the header. So a packet for a container's network can be
 * sent to a chosen neighbour without a route. Both sockets are bound to the link (SO_BINDTODEVICE), so every
 * received packet has crossed that link.
 */
import { createSocket, type Socket } from "node:dgram";
import { type Family, familyOf, type Ip, parseIp } from "../../base/addr/index.ts";
import { guardEvents } from "../../base/defects/index.ts";
import type { OutgoingPacket, PacketPort, PacketPortOptions } from "../kernel.ts";
import { bindSocket, closeDescriptor, openSocket, sendTo, setSocketOption } from "../libc/libc.ts";
import { refusal } from "../refusal.ts";
import { packetBytes } from "./packet.ts";
import { addressFamily, socketAddress } from "./socket-address.ts";

const datagrams = 2;
const raw = 3;
const rawProtocol = 255;
const solSocket = 1;
const bindToDevice = 25;

/** Must be called in the namespace of the link. @throws KERNEL_REFUSED */
export function openPacketPort(
  { link, ip, port }: PacketPortOptions,
  receive: (source: Ip, payload: Buffer) => void,
): PacketPort {
  const family = familyOf(ip);
  const sender = openOn(link, family, raw, rawProtocol);
  let receiver: Socket;
  try {
    receiver = listen(link, ip, port, receive);
  } catch (error) {
    closeDescriptor(sender);
    throw error;
  }
  let isOpen = true;
  return {
    send(packet: OutgoingPacket) {
      const bytes = packetBytes(packet);
      const sent = isOpen ? sendTo(sender, bytes, socketAddress(packet.nextHop, 0)) : 0;
      if (sent < 0) throw refusal(`send a packet to ${packet.nextHop} dev ${link}`, -sent);
    },
    close() {
      if (!isOpen) return;
      isOpen = false;
      receiver.close();
      closeDescriptor(sender);
    },
  };
}

function listen(link: string, ip: Ip, port: number, receive: (source: Ip, payload: Buffer) => void): Socket {
  const family = familyOf(ip);
  const fd = openOn(link, family, datagrams, 0);
  try {
    bindSocket(fd, socketAddress(ip, port));
    const socket = guardEvents("read a probe", createSocket(family === 4 ? "udp4" : "udp6"));
    socket.on("message", (payload, { address }) => receive(parseIp(address.split("%")[0] ?? ""), payload));
    // Errors of single packets, for example because a link went down, appear as lost packets.
    socket.on("error", () => {});
    socket.bind({ fd });
    return socket;
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}

function openOn(link: string, family: Family, type: number, protocol: number): number {
  const fd = openSocket(addressFamily[family], type, protocol);
  try {
    setSocketOption(fd, solSocket, bindToDevice, Buffer.from(`${link}\0`));
    return fd;
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}

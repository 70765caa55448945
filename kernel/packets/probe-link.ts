/**
 * A TUN device by which packets enter the host as if a neighbour had sent them, and an nflog group that tells where they
 * end. The device exists as long as its descriptor, so it never outlives the process. Linux queues the reports until
 * `sightings` is called, so the link never wakes the process.
 *
 * Sources: networking/tuntap.rst in the kernel's documentation, raw(7), linux/netfilter/nfnetlink_log.h.
 */
import { constants, openSync, readSync, writeSync } from "node:fs";
import { constants as system } from "node:os";
import type { ProbeLink, Sighting } from "../kernel.ts";
import {
  closeDescriptor,
  controlDevice,
  openSocket,
  receive,
  sendTo,
  setSocketOption,
} from "../libc/libc.ts";
import { readAttributes, readMessages } from "../netlink/message-reader.ts";
import { nftHeaderLength } from "../netlink/nft-queries.ts";
import { refusal } from "../refusal.ts";
import { logMessageType, readPacket } from "../traffic/packet-log-codec.ts";
import { packetBytes, synBytes, withHeaderChecksum } from "./packet.ts";
import { addressFamily, socketAddress } from "./socket-address.ts";
import { openLog } from "./syn-socket.ts";

/** TUNSETIFF, and its flags IFF_TUN, IFF_NO_PI and IFF_TUN_EXCL. */
const createTun = 0x400454ca;
const tunFlags = 0x9001;
const ifreq = { bytes: 40, flagsAt: 16 } as const;
const rawIp = [3, 255] as const;
const bindToDevice = [1, 25] as const;
const nfula = { payload: 9, prefix: 10 } as const;
/** Maximum number of reads from each descriptor in one call of `sightings`. */
const readsMax = 200;
/** Twice the size of a datagram of nflog. */
const readBytes = 16 * 1024;

/** Must be called in the host's namespace. The link is down and has no address. @throws KERNEL_REFUSED */
export function openProbeLink(name: string, logGroup: number): ProbeLink {
  const opened: number[] = [];
  const keep = (fd: number) => {
    opened.push(fd);
    return fd;
  };
  const close = () => {
    for (const fd of opened.splice(0)) closeDescriptor(fd);
  };
  try {
    const log = keep(openLog(logGroup));
    const tun = keep(openTun());
    const request = Buffer.alloc(ifreq.bytes);
    request.write(name);
    request.writeUInt16LE(tunFlags, ifreq.flagsAt);
    controlDevice(tun, createTun, request, `create link ${name}`);
    const sender = keep(openSocket(addressFamily[4], ...rawIp));
    setSocketOption(sender, ...bindToDevice, Buffer.from(`${name}\0`));
    const buffer = Buffer.alloc(readBytes);
    return {
      enter(packet) {
        const bytes = "payload" in packet ? packetBytes(packet) : synBytes(packet);
        return opened.length > 0 && attempt(() => writeSync(tun, withHeaderChecksum(bytes))) > 0;
      },
      send(packet) {
        if (opened.length > 0) sendTo(sender, packetBytes(packet), socketAddress(packet.destination, 0));
      },
      sightings() {
        if (opened.length === 0) return [];
        return [
          ...drain(buffer, () => receive(log, buffer), logged),
          ...drain(
            buffer,
            () => attempt(() => readSync(tun, buffer)),
            (packet) => sighting(packet, undefined),
          ),
        ];
      },
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

function openTun(): number {
  try {
    return openSync("/dev/net/tun", constants.O_RDWR | constants.O_NONBLOCK);
  } catch (error) {
    throw refusal("open /dev/net/tun", -((error as NodeJS.ErrnoException).errno ?? -system.errno.EIO));
  }
}

/** Returns 0 if the link is down or gone, or has nothing to read. */
function attempt(transfer: () => number): number {
  try {
    return transfer();
  } catch {
    return 0;
  }
}

function drain(buffer: Buffer, read: () => number, parse: (bytes: Buffer) => Sighting[]): Sighting[] {
  const sightings: Sighting[] = [];
  for (let reads = 0; reads < readsMax; reads++) {
    const length = read();
    if (length <= 0) break;
    if (length <= buffer.length) sightings.push(...parse(buffer.subarray(0, length)));
  }
  return sightings;
}

function logged(datagram: Buffer): Sighting[] {
  return [...readMessages(datagram)].flatMap(({ type, body }) => {
    if (type !== logMessageType.packet) return [];
    const attributes = readAttributes(body, nftHeaderLength);
    const [prefix = ""] = attributes.get(nfula.prefix)?.toString("latin1").split("\0") ?? [];
    return sighting(attributes.get(nfula.payload) ?? Buffer.alloc(0), prefix);
  });
}

function sighting(bytes: Buffer, prefix: string | undefined): Sighting[] {
  const packet = readPacket(bytes);
  return packet ? [{ source: packet.source, destination: packet.destination, prefix }] : [];
}

/** UDP sockets of this process in other network namespaces, with any source address. */
import { createSocket, type Socket } from "node:dgram";
import { parseIp } from "../../base/addr/index.ts";
import { bindSocket, openSocket, setSocketOption } from "../../kernel/libc/libc.ts";
import { withinNetns, withNetns } from "../../kernel/libc/netns.ts";
import { addressFamily, socketAddress } from "../../kernel/packets/socket-address.ts";

export interface Datagram {
  readonly from: { readonly netns: string };
  /** Need not be an address of the sender. Default: the one that Linux chooses. */
  readonly source?: string;
  readonly sourcePort?: number;
  /** Leaves by `eth0`, whatever the routes say. */
  readonly isOnLink?: boolean;
  readonly to: string;
  readonly port: number;
  readonly bytes?: number;
  /** A text that follows these bytes. */
  readonly end?: string;
  /** Has Linux cut the bytes into datagrams of this size, as QUIC libraries do. */
  readonly segmentBytes?: number;
}

export interface Arrival {
  readonly netns: string;
  readonly source: string;
}

const datagrams = 2;
/** Level and number of IP_TRANSPARENT, IPV6_TRANSPARENT, SO_BINDTODEVICE and UDP_SEGMENT. */
const options = { 4: [0, 19], 6: [41, 75], device: [1, 25], segment: [17, 103] } as const;
const enabled = Buffer.from(new Int32Array([1]).buffer);

export class Datagrams {
  readonly #sockets = new Set<Socket>();
  readonly #arrivals = new Map<string, Arrival>();
  readonly #answered = new Set<string>();
  #count = 0;
  arrivalCount = 0;

  /** Records and echoes the datagrams to a port; by default at all addresses of both families. */
  listen({ netns }: { readonly netns: string }, port: number, address = "::"): void {
    const socket = this.#open(netns, address, port);
    socket.on("message", (payload, from) => {
      this.arrivalCount++;
      this.#arrivals.set(`${payload}`.trim(), { netns, source: from.address.replace("::ffff:", "") });
      socket.send(payload, from.port, from.address);
    });
  }

  /** Opens a socket, which sends the same datagram at each call of `send`. */
  sender({ from, source, sourcePort = 0, isOnLink, to, port, bytes = 0, end = "", segmentBytes }: Datagram) {
    const socket = this.#open(from.netns, source ?? (to.includes(":") ? "::" : "0.0.0.0"), sourcePort, {
      isOnLink,
      segmentBytes,
    });
    const id = `${this.#count++}`;
    const text = id.padEnd(bytes) + end;
    socket.on("message", () => this.#answered.add(id));
    return {
      send: () => socket.send(text, port, to),
      arrival: () => this.#arrivals.get(text.trim()),
      isAnswered: () => this.#answered.has(id),
      [Symbol.dispose]: () => this.#close(socket),
    };
  }

  close(): void {
    for (const socket of this.#sockets) this.#close(socket);
  }

  #open(
    netns: string,
    address: string,
    port: number,
    { isOnLink, segmentBytes }: { isOnLink?: boolean | undefined; segmentBytes?: number | undefined } = {},
  ): Socket {
    const family = address.includes(":") ? 6 : 4;
    const open = () => openSocket(addressFamily[family], datagrams, 0);
    const fd = withNetns(netns, (handle) => withinNetns(handle, open));
    setSocketOption(fd, options[family][0], options[family][1], enabled);
    if (isOnLink) setSocketOption(fd, ...options.device, Buffer.from("eth0\0"));
    if (segmentBytes)
      setSocketOption(fd, ...options.segment, Buffer.from(new Int32Array([segmentBytes]).buffer));
    bindSocket(fd, socketAddress(parseIp(address), port));
    const socket = createSocket(`udp${family}`);
    // A datagram that cannot be sent counts as lost.
    socket.on("error", () => undefined);
    socket.bind({ fd });
    this.#sockets.add(socket);
    return socket;
  }

  #close(socket: Socket): void {
    this.#sockets.delete(socket);
    socket.close();
  }
}

/**
 * Keeps other programs from listening on a port, with a socket that is bound but does not listen. A connection that reaches the
 * socket is refused as at a free port, so a client still tries its next address. Node's own sockets cannot do this, because they
 * keep SO_REUSEADDR, with which another program may listen beside them.
 *
 * Source: socket(7), and inet_csk_get_port in Linux's net/ipv4/inet_connection_sock.c.
 */
import { fstatSync } from "node:fs";
import { familyOf, type Ip } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { bindSocket, closeDescriptor, openSocket, setSocketOption } from "../libc/libc.ts";
import { addressFamily, socketAddress } from "../packets/socket-address.ts";

export interface HeldPort {
  /** As in the socket tables of /proc. */
  readonly inode: string;
  release(): void;
}

const socketTypes = { tcp: 1, udp: 2 } as const;
const reuseAddress = [1, 2] as const;
const receiveBuffer = [1, 8] as const;
const ipv6Only = [41, 26] as const;
const int = (value: number) => new Uint8Array(Int32Array.of(value).buffer);

/** Returns undefined if another socket has the port, or if the host lacks the address. */
export function holdPort(protocol: keyof typeof socketTypes, ip: Ip, port: number): HeldPort | undefined {
  let opened: number | undefined;
  try {
    const fd = openSocket(addressFamily[familyOf(ip)], socketTypes[protocol], 0);
    opened = fd;
    if (familyOf(ip) === 6) setSocketOption(fd, ...ipv6Only, int(1));
    // The connections of an earlier program may linger in TIME_WAIT.
    if (protocol === "tcp") setSocketOption(fd, ...reuseAddress, int(1));
    bindSocket(fd, socketAddress(ip, port));
    setSocketOption(fd, ...reuseAddress, int(0));
    // Nobody reads the socket.
    setSocketOption(fd, ...receiveBuffer, int(0));
    return { inode: String(fstatSync(fd).ino), release: () => closeDescriptor(fd) };
  } catch (error) {
    if (opened !== undefined) closeDescriptor(opened);
    if (isFabricError(error)) return undefined;
    throw error;
  }
}

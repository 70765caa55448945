/** Lists and resets the TCP connections of any process, like `ss --kill`. Source: sock_diag(7), linux/inet_diag.h. Loaded on demand. */
import { type Ip, ipFromBytes } from "../../base/addr/index.ts";
import type { TcpConnection } from "../kernel.ts";
import { addressFamily } from "../netlink/constants.ts";
import { readAttributes } from "../netlink/message-reader.ts";
import type { MessageWriter } from "../netlink/message-writer.ts";
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import { refusedErrno } from "../refusal.ts";

/** NETLINK_SOCK_DIAG. */
export const sockDiagProtocol = 4;
/** SOCK_DIAG_BY_FAMILY and SOCK_DESTROY. */
const messageType = { list: 20, destroy: 21 };
const tcp = 6;
/** TCP_ESTABLISHED and TCP_CLOSE_WAIT, in which a process can still read a request. */
const states = (1 << 1) | (1 << 8);
/** INET_DIAG_INFO, which is a `struct tcp_info`. */
const infoAttribute = 2;
/** Offsets in `struct inet_diag_msg`, and its size. */
const at = { id: 4, source: 8, destination: 24, idEnd: 52, readQueue: 56, writeQueue: 60, end: 72 };
const infoAt = { lastDataSent: 44, lastDataReceived: 52 };

/** Closes the socket. @throws KERNEL_REFUSED, also if the kernel lacks CONFIG_INET_DIAG_DESTROY */
export function resetConnections(
  socket: NetlinkSocket,
  isChosen: (connection: TcpConnection) => boolean,
): void {
  try {
    for (const family of [addressFamily.ipv4, addressFamily.ipv6]) {
      const query = (id: Uint8Array) => (writer: MessageWriter) => {
        writer
          .u8(family)
          .u8(tcp)
          .u8(1 << (infoAttribute - 1))
          .u8(0)
          .u32(states);
        for (const byte of id) writer.u8(byte);
      };
      const all = query(new Uint8Array(at.idEnd - at.id));
      const found = socket.dump("list TCP connections", messageType.list, all, (body) => ({
        id: Buffer.from(body.subarray(at.id, at.idEnd)),
        connection: readConnection(body, family === addressFamily.ipv4 ? 4 : 16),
      }));
      for (const { id } of found.filter(({ connection }) => isChosen(connection))) {
        try {
          socket.ask("reset a TCP connection", messageType.destroy, query(id));
        } catch (error) {
          // The connection has ended, or another one has its ports by now.
          if (!["ENOENT", "ESTALE"].includes(refusedErrno(error) ?? "")) throw error;
        }
      }
    }
  } finally {
    socket.close();
  }
}

function readConnection(body: Buffer, addressBytes: number): TcpConnection {
  const info = readAttributes(body, at.end).get(infoAttribute);
  return {
    local: { ip: readIp(body.subarray(at.source, at.source + addressBytes)), port: body.readUInt16BE(at.id) },
    remoteIp: readIp(body.subarray(at.destination, at.destination + addressBytes)),
    queuedBytes: body.readUInt32LE(at.readQueue) + body.readUInt32LE(at.writeQueue),
    sentAgoMs: info?.readUInt32LE(infoAt.lastDataSent) ?? 0,
    receivedAgoMs: info?.readUInt32LE(infoAt.lastDataReceived) ?? 0,
  };
}

const mappedPrefix = Buffer.from("00000000000000000000ffff", "hex");

/** A socket for both families shows IPv4 addresses in their mapped form. */
function readIp(bytes: Buffer): Ip {
  return ipFromBytes(bytes.subarray(0, 12).equals(mappedPrefix) ? bytes.subarray(12) : bytes);
}

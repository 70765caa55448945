/** Lists qdiscs and their filters (`struct tcmsg` of linux/rtnetlink.h). */
import { messageType } from "../netlink/constants.ts";
import { readAttributes, readText } from "../netlink/message-reader.ts";
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import type { Qdisc } from "./traffic-control.ts";

const headerBytes = 20;
/** TCA_KIND */
const kindAttribute = 1;

export function readQdiscs(socket: NetlinkSocket): readonly Qdisc[] {
  return list(socket, messageType.getQdisc, 0, 0);
}

export function readClassifiers(
  socket: NetlinkSocket,
  { linkIndex, kind, handle }: Qdisc,
): readonly string[] {
  // Among the usual qdiscs, only htb has classes with filters of their own.
  const classes = kind === "htb" ? list(socket, messageType.getClass, linkIndex, handle) : [];
  return [handle, ...classes.map((each) => each.handle)].flatMap((parent) =>
    list(socket, messageType.getFilter, linkIndex, parent).map((filter) => filter.kind),
  );
}

function list(socket: NetlinkSocket, type: number, linkIndex: number, parent: number): Qdisc[] {
  return socket.dump(
    "list the objects of tc",
    type,
    (writer) => writer.u32(0).u32(linkIndex).u32(0).u32(parent).u32(0),
    (body) => ({
      linkIndex: body.readUInt32LE(4),
      handle: body.readUInt32LE(8),
      kind: readText(readAttributes(body, headerBytes), kindAttribute) ?? "",
    }),
  );
}

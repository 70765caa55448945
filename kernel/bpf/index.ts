/** BPF programs on the links of one namespace. Loaded on demand by `Kernel.trafficControl`. */
import { messageType } from "../netlink/constants.ts";
import { readAttributes, readText } from "../netlink/message-reader.ts";
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import { BpfObject } from "./bpf-object.ts";
import { attachedName, openAttachedMap, setProgram } from "./tcx.ts";
import type { Qdisc, TrafficControl } from "./traffic-control.ts";

/** `struct tcmsg` and TCA_KIND of linux/rtnetlink.h. */
const qdiscHeaderBytes = 20;
const kindAttribute = 1;

/** `within` runs its action in the namespace of the socket. */
export function openTrafficControl(socket: NetlinkSocket, within: <T>(action: () => T) => T): TrafficControl {
  return {
    load: (file, inheritance) =>
      new BpfObject(file, (map) =>
        inheritance?.maps.includes(map.name)
          ? within(() => openAttachedMap(inheritance.linkIndexes, map))
          : undefined,
      ),
    attached: (link, hook) => within(() => attachedName(link, hook)),
    attach: (link, hook, program) => within(() => setProgram(link, hook, program)),
    qdiscs: () =>
      socket.dump("list qdiscs", messageType.getQdisc, (writer) => writer.zeros(qdiscHeaderBytes), readQdisc),
  };
}

function readQdisc(body: Buffer): Qdisc {
  const kind = readText(readAttributes(body, qdiscHeaderBytes), kindAttribute) ?? "";
  return { linkIndex: body.readUInt32LE(4), kind };
}

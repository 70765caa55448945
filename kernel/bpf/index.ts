/** BPF programs on the links of one namespace. Loaded on demand by `Kernel.trafficControl`. */
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import { BpfObject } from "./bpf-object.ts";
import { emptyLegacyTables, outlineLegacyTables } from "./legacy-tables.ts";
import { readClassifiers, readQdiscs } from "./qdiscs.ts";
import { stackProgramLister } from "./stack-programs.ts";
import { attachedName, openAttachedMap, programIds, setProgram } from "./tcx.ts";
import type { TrafficControl } from "./traffic-control.ts";
import { readWiring } from "./wiring.ts";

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
    programIds: (link, hook) => within(() => programIds(link, hook)),
    attach: (link, hook, program) => within(() => setProgram(link, hook, program)),
    qdiscs: () => readQdiscs(socket),
    classifiers: (qdisc) => readClassifiers(socket, qdisc),
    stackPrograms: stackProgramLister(),
    outlineLegacyTables: () => within(outlineLegacyTables),
    emptyLegacyTables: () => within(emptyLegacyTables),
    wiring: (link) => readWiring(socket, link),
  };
}

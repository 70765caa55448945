/** Searches the conntrack table, and changes the chosen flows. Loaded on demand. Source: net/netfilter/nf_conntrack_netlink.c. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { flag } from "../netlink/constants.ts";
import type { MessageWriter } from "../netlink/message-writer.ts";
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import { refusal } from "../refusal.ts";
import type { Flow } from "./flow.ts";
import { readFlow, writeFlowDeletion, writeFlowQuery } from "./flow-codec.ts";
import type { FlowTable } from "./flows.ts";

export type FlowSockets = Pick<FlowTable, "openReader" | "socket">;
type Change = (writer: MessageWriter) => void;

const messageType = { change: 0x100, get: 0x101 } as const;
/** CTA_MARK and CTA_MARK_MASK. */
const markAttributes = [8, 21];
const errnoNoEntry = 2;

/** Leaves the other bits of each mark alone. @throws KERNEL_REFUSED */
export function markFlows(
  sockets: FlowSockets,
  isChosen: (flow: Flow) => boolean,
  bits: number,
): Promise<number> {
  const value = Buffer.alloc(4);
  value.writeUInt32BE(bits);
  return changeFlows(sockets, isChosen, (writer) => {
    for (const attribute of markAttributes) writer.attribute(attribute, value);
  });
}

/** @throws KERNEL_REFUSED */
export async function forEachFlow(sockets: FlowSockets, visit: (flow: Flow) => void): Promise<void> {
  const isChosen = (flow: Flow) => {
    visit(flow);
    return false;
  };
  await changeFlows(sockets, isChosen, () => undefined);
}

/** Returns the number of chosen flows. @throws KERNEL_REFUSED */
export async function changeFlows(
  { openReader, socket }: FlowSockets,
  isChosen: (flow: Flow) => boolean,
  change: Change,
): Promise<number> {
  const reader = openReader();
  let total = 0;
  try {
    for (const page of reader.pages("list flows", messageType.get, (to) => writeFlowQuery(to, undefined))) {
      const chosen = page.filter((listed) => {
        const flow = readFlow(listed);
        return flow !== undefined && isChosen(flow);
      });
      if (chosen.length > 0) changeListed(socket(), chosen, change);
      total += chosen.length;
      await nextTurn();
    }
    return total;
  } finally {
    reader.close();
  }
}

function changeListed(socket: NetlinkSocket, flows: readonly Buffer[], change: Change): void {
  const { writer } = socket;
  let sequence = 0;
  writer.reset();
  for (const listed of flows) {
    sequence = socket.nextSequence();
    // A change names its flow as a deletion does.
    writeFlowDeletion(writer.begin(messageType.change, flag.request, sequence), listed);
    change(writer);
    writer.end();
  }
  for (const { errno, sentence } of socket.sendBatch("change flows", sequence).values())
    if (errno !== errnoNoEntry) throw refusal("change a flow", errno, sentence);
}

/**
 * Turns off the check of the TCP window for single tracked flows, as `nf_conntrack_tcp_be_liberal` does for all. A flow
 * needs that once conntrack has missed some of its packets. Loaded on demand.
 *
 * Source: nlattr_to_tcp() in net/netfilter/nf_conntrack_proto_tcp.c.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { flag } from "../netlink/constants.ts";
import type { MessageWriter } from "../netlink/message-writer.ts";
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import { refusal } from "../refusal.ts";
import type { Flow } from "./flow.ts";
import { readFlow, writeFlowDeletion, writeFlowQuery } from "./flow-codec.ts";
import type { FlowTable } from "./flows.ts";

const messageType = { change: 0x100, get: 0x101 } as const;
const nested = 0x8000;
/** CTA_PROTOINFO, CTA_PROTOINFO_TCP, and CTA_PROTOINFO_TCP_FLAGS_ORIGINAL and _REPLY. */
const cta = { protocolInfo: 4, tcp: 1, flagsByDirection: [4, 5] } as const;
/** IP_CT_TCP_FLAG_…. The last two describe missed packets, and would shorten the timeout or void a reset. */
const tcpFlag = { liberal: 0x08, unacknowledged: 0x10, hasAckMax: 0x20 } as const;
/** `struct nf_ct_tcp_flags`: the new flags, and their mask. */
const liberal = Uint8Array.of(tcpFlag.liberal, tcpFlag.liberal | tcpFlag.unacknowledged | tcpFlag.hasAckMax);
const settled = Uint8Array.of(0, tcpFlag.unacknowledged);
const errnoNoEntry = 2;

export function writeTcpFlags(writer: MessageWriter, change: "liberal" | "settled"): void {
  writer.nest(cta.protocolInfo | nested, () =>
    writer.nest(cta.tcp | nested, () => {
      for (const direction of cta.flagsByDirection) writer.attribute(direction, { liberal, settled }[change]);
    }),
  );
}

/** Returns the number of chosen flows. @throws KERNEL_REFUSED */
export async function makeFlowsLiberal(
  { openReader, socket }: Omit<FlowTable, "size">,
  isChosen: (flow: Flow) => boolean,
): Promise<number> {
  const reader = openReader();
  let total = 0;
  try {
    for (const page of reader.pages("list flows", messageType.get, (to) => writeFlowQuery(to, undefined))) {
      const chosen = page.filter((listed) => {
        const flow = readFlow(listed);
        return flow?.protocol === "tcp" && isChosen(flow);
      });
      if (chosen.length > 0) changeListed(socket(), chosen);
      total += chosen.length;
      await nextTurn();
    }
    return total;
  } finally {
    reader.close();
  }
}

function changeListed(socket: NetlinkSocket, flows: readonly Buffer[]): void {
  const { writer } = socket;
  let sequence = 0;
  writer.reset();
  for (const listed of flows) {
    sequence = socket.nextSequence();
    // A change names its flow as a deletion does.
    writeFlowDeletion(writer.begin(messageType.change, flag.request, sequence), listed);
    writeTcpFlags(writer, "liberal");
    writer.end();
  }
  for (const { errno, sentence } of socket.sendBatch("change flows", sequence).values())
    if (errno !== errnoNoEntry) throw refusal("change a flow", errno, sentence);
}

/**
 * Turns off the check of the TCP window for single tracked flows, as `nf_conntrack_tcp_be_liberal` does for all. A flow
 * needs that once conntrack has missed some of its packets. Loaded on demand.
 *
 * Source: nlattr_to_tcp() in net/netfilter/nf_conntrack_proto_tcp.c.
 */
import type { MessageWriter } from "../netlink/message-writer.ts";
import { changeFlows, type FlowSockets } from "./change-flows.ts";
import type { Flow } from "./flow.ts";

const nested = 0x8000;
/** CTA_PROTOINFO, CTA_PROTOINFO_TCP, and CTA_PROTOINFO_TCP_FLAGS_ORIGINAL and _REPLY. */
const cta = { protocolInfo: 4, tcp: 1, flagsByDirection: [4, 5] } as const;
/** IP_CT_TCP_FLAG_…. The last two describe missed packets, and would shorten the timeout or void a reset. */
const tcpFlag = { liberal: 0x08, unacknowledged: 0x10, hasAckMax: 0x20 } as const;
/** `struct nf_ct_tcp_flags`: the new flags, and their mask. */
const liberal = Uint8Array.of(tcpFlag.liberal, tcpFlag.liberal | tcpFlag.unacknowledged | tcpFlag.hasAckMax);
const settled = Uint8Array.of(0, tcpFlag.unacknowledged);

export function writeTcpFlags(writer: MessageWriter, change: "liberal" | "settled"): void {
  writer.nest(cta.protocolInfo | nested, () =>
    writer.nest(cta.tcp | nested, () => {
      for (const direction of cta.flagsByDirection) writer.attribute(direction, { liberal, settled }[change]);
    }),
  );
}

/** Returns the number of chosen flows. @throws KERNEL_REFUSED */
export function makeFlowsLiberal(sockets: FlowSockets, isChosen: (flow: Flow) => boolean): Promise<number> {
  const isChosenTcp = (flow: Flow) => flow.protocol === "tcp" && isChosen(flow);
  return changeFlows(sockets, isChosenTcp, (writer) => writeTcpFlags(writer, "liberal"));
}

/** Reads the start of the conntrack table. The work depends on the size of the sample, not on that of the table. Loaded on demand. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import type { Flow } from "./flow.ts";
import { readFlow, writeFlowQuery } from "./flow-codec.ts";

/** IPCTNL_MSG_CT_GET of NFNL_SUBSYS_CTNETLINK. */
const getFlows = 0x101;
/** A caller is in a hurry, and each turn of a busy event loop would delay it. So many entries take a few milliseconds. */
const flowsPerTurn = 1024;

/** Closes the socket, which ends the dump. @throws KERNEL_REFUSED */
export async function sampleFlows(reader: NetlinkSocket, max: number): Promise<(Flow | undefined)[]> {
  const sample: (Flow | undefined)[] = [];
  let pauseAt = flowsPerTurn;
  try {
    for (const page of reader.pages("list flows", getFlows, (to) => writeFlowQuery(to, undefined))) {
      sample.push(...page.map(readFlow));
      if (sample.length >= max) break;
      if (sample.length < pauseAt) continue;
      pauseAt += flowsPerTurn;
      await nextTurn();
    }
    return sample.slice(0, max);
  } finally {
    reader.close();
  }
}

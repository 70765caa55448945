/**
 * Searches the conntrack table and deletes the flows that the caller calls stale.
 *
 * - Each flow is deleted by its own tuple and id. The kernel's filters only narrow the search, so a kernel that ignores
 *   them, or applies them wrongly, cannot delete another flow.
 * - The table is read in datagrams of about 150 flows, and the event loop runs between them. So the memory does not
 *   depend on the size of the table.
 * - Each filter costs a walk through the whole table in the kernel. A small table is read once instead.
 *
 * Source: net/netfilter/nf_conntrack_netlink.c in Linux.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { flag } from "../netlink/constants.ts";
import type { NetlinkSocket } from "../netlink/netlink-socket.ts";
import { refusal } from "../refusal.ts";
import type { Flow, FlowFilter } from "./flow.ts";
import { readFlow, writeFlowDeletion, writeFlowQuery } from "./flow-codec.ts";

export const netfilterProtocol = 12;
/** Maximum number of filters of a search; with more, the whole table is read. */
export const flowFiltersMax = 8;
/** Minimum size of a table that is searched with filters. */
export const filteredFlowsMin = 1000;
/** The high byte of a type is the subsystem, here NFNL_SUBSYS_CTNETLINK. */
const messageType = { get: 0x101, delete: 0x102 } as const;
const errnoNoEntry = 2;

export interface FlowTable {
  /** Number of flows in the table. */
  readonly size: number;
  /** Opens a socket for one search; no other request may use it meanwhile. */
  readonly openReader: () => NetlinkSocket;
  readonly socket: () => NetlinkSocket;
  /** Receives the entries of the stale flows, one page at a time. */
  readonly onDeleted?: (entries: readonly Buffer[]) => void;
}

/** Returns the number of deleted flows. Without filters, it searches the whole table. @throws KERNEL_REFUSED */
export async function deleteFlows(
  { size, openReader, socket, onDeleted }: FlowTable,
  isStale: (flow: Flow) => boolean,
  filters?: readonly FlowFilter[],
): Promise<number> {
  if (size === 0) return 0;
  const reader = openReader();
  let deleted = 0;
  try {
    for (const filter of searches(size, filters)) {
      for (const page of reader.pages("list flows", messageType.get, (to) => writeFlowQuery(to, filter))) {
        const stale = page.filter((listed) => {
          const flow = readFlow(listed);
          return flow !== undefined && isStale(flow);
        });
        if (stale.length > 0) {
          deleted += deleteListed(socket(), stale);
          onDeleted?.(stale);
        }
        await nextTurn();
      }
    }
    return deleted;
  } finally {
    reader.close();
  }
}

/** Returns one filter per walk through the table; undefined selects all flows. */
function searches(size: number, filters?: readonly FlowFilter[]): readonly (FlowFilter | undefined)[] {
  if (!filters || size < filteredFlowsMin) return [undefined];
  // Linux gets no IPv6 addresses (flow-codec.ts), so these filters would all list the same flows.
  const isWide = ({ family, port }: FlowFilter) => family === 6 && !port;
  const needed: readonly FlowFilter[] = filters.some(isWide)
    ? [...filters.filter(({ family }) => family === 4), { family: 6 }]
    : filters;
  return needed.length > flowFiltersMax ? [undefined] : needed;
}

/** Flows that have ended meanwhile do not count. */
function deleteListed(socket: NetlinkSocket, flows: readonly Buffer[]): number {
  let sequence = 0;
  socket.writer.reset();
  for (const listed of flows) {
    sequence = socket.nextSequence();
    writeFlowDeletion(socket.writer.begin(messageType.delete, flag.request, sequence), listed);
    socket.writer.end();
  }
  const failures = socket.sendBatch("delete flows", sequence);
  for (const { errno, sentence } of failures.values())
    if (errno !== errnoNoEntry) throw refusal("delete a flow", errno, sentence);
  return flows.length - failures.size;
}

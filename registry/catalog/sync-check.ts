/**
 * The check that keeps the instances of a returning node critical until its agent has synced. The stored records date
 * from before the node went down, and their addresses may belong to other containers by now.
 *
 * It is an ordinary check of the node that the agent does not have. The agent's digest therefore differs, and its full
 * sync deletes the check.
 *
 * Cost: the check is written together with the liveness key. Deleting it takes one transaction if nothing else changed.
 */
import type { CheckRecord } from "../model.ts";

export const syncCheckId = "_node_sync";

export function syncCheck(node: string): CheckRecord {
  return {
    node,
    id: syncCheckId,
    name: "Node Sync",
    status: "critical",
    notes: "",
    output: "The node was down, and its agent has not yet synced its services and checks",
    serviceId: "",
    serviceName: "",
    serviceTags: [],
    type: "",
    interval: "",
    timeout: "",
  };
}

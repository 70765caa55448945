/** `/v1/heddle/status/fabric`: the problems of the whole fabric. */

import {
  type FabricStatus,
  fabricStatusPath,
  fabricStatusShape,
  json,
  type Operation,
  operation,
} from "../../api/index.ts";
import type { Rights } from "../../registry/index.ts";

/** `read` returns the status without the checks that the rights hide. */
export function fabricStatusOperations(
  read: (rights: Rights) => Promise<FabricStatus>,
): readonly Operation[] {
  return [
    operation({
      id: "fabricStatus",
      needs: "operator:read",
      // It must describe the loss of the store.
      isLocal: true,
      method: "GET",
      path: fabricStatusPath,
      summary:
        "Shows the problems of the whole fabric, and the state of its servers, store, nodes and pools.",
      answers: { 200: { description: "The status, also if it has problems.", schema: fabricStatusShape } },
      handle: async (call) => {
        const status = await read(call.rights());
        return json(
          call,
          status,
          status.checks.hidden > 0 ? { "X-Consul-Results-Filtered-By-ACLs": "true" } : {},
        );
      },
    }),
  ];
}

/** `/v1/heddle/status/fabric`: the problems of the whole fabric. */
import type { Rights } from "../../registry/index.ts";
import { json } from "../http/route.ts";
import { type FabricStatus, fabricStatusShape } from "./fabric-status.ts";
import { type Operation, operation } from "./operation.ts";

export const fabricStatusPath = "/v1/heddle/status/fabric";

/** Present on servers. */
export interface FabricStatusBackend {
  /** Returns the status without the checks that the rights hide. */
  read(rights: Rights): Promise<FabricStatus>;
}

export function fabricStatusOperations(backend: FabricStatusBackend): readonly Operation[] {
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
        const status = await backend.read(call.rights());
        return json(
          call,
          status,
          status.checks.hidden > 0 ? { "X-Consul-Results-Filtered-By-ACLs": "true" } : {},
        );
      },
    }),
  ];
}

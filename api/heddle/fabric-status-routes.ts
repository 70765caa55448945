/** `/v1/heddle/status/fabric`, and the removal of a server from those that it expects. */
import { empty } from "../http/request.ts";
import { type Call, json } from "../http/route.ts";
import { type FabricStatus, fabricStatusShape } from "./fabric-status.ts";
import { type Operation, operation } from "./operation.ts";

/** Returns the status without the checks that the caller may not read. */
export type FabricStatusSource = (call: Pick<Call, "request" | "rights">) => Promise<FabricStatus>;

/** Present on servers. */
export interface FabricStatusBackend {
  readonly read: FabricStatusSource;
  /** @throws DAEMON_SERVER_NOT_FOUND, DAEMON_SERVER_RUNNING */
  forgetServer(nameOrAddress: string): Promise<void>;
}

export function fabricStatusOperation(read: FabricStatusSource): Operation {
  return operation({
    id: "fabricStatus",
    needs: "operator:read",
    // It must describe the loss of the store.
    isLocal: true,
    method: "GET",
    path: "/v1/heddle/status/fabric",
    summary: "Shows the problems of the whole fabric, and the state of its servers, store, nodes and pools.",
    answers: { 200: { description: "The status, also if it has problems.", schema: fabricStatusShape } },
    handle: async (call) => {
      const status = await read(call);
      return json(
        call,
        status,
        status.checks.hidden > 0 ? { "X-Consul-Results-Filtered-By-ACLs": "true" } : {},
      );
    },
  });
}

export function fabricStatusOperations(backend: FabricStatusBackend): readonly Operation[] {
  return [
    fabricStatusOperation(backend.read),
    operation({
      id: "forgetServer",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/servers/{name}",
      summary: "Stops expecting a server that no longer runs.",
      argument: { description: "Name, `HOST:PORT` or id of the server." },
      answers: { 204: { description: "Done." } },
      handle: async ({ rest }) => {
        await backend.forgetServer(rest);
        return empty(204);
      },
    }),
  ];
}

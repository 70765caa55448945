/** `/v1/heddle/leave`: the agent takes its own node out of the fabric. Only its local socket serves the route. */
import * as z from "zod";
import { FabricError } from "../../base/errors/index.ts";
import { json } from "../http/route.ts";
import { type Operation, operation } from "./operation.ts";
import { flag } from "./parameters.ts";
import { models } from "./shapes.ts";

const leftNode = z
  .strictObject({
    node: z.string(),
    blocks: z.array(z.string()).describe("Blocks that are free now."),
    detached: z.array(z.string()).describe("Containers that lost their interfaces."),
  })
  .register(models, { id: "LeftNode" });

export type LeftNode = z.infer<typeof leftNode>;

/** @throws DAEMON_LEAVE_REFUSED, DAEMON_LEAVE_FAILED */
export type Leave = (request: { readonly force: boolean }) => Promise<LeftNode>;

export function leaveOperation(leave: Leave | undefined): Operation {
  return operation({
    id: "leave",
    needs: "agent:write",
    method: "POST",
    path: "/v1/heddle/leave",
    summary: "Takes this node out of the fabric. With `force`, its containers are disconnected first.",
    query: z.strictObject({ force: flag }),
    answers: { 200: { description: "The node has left; stop its agent.", schema: leftNode } },
    handle: async (call, { query }) => {
      if (leave) return json(call, await leave({ force: query.force ?? false }));
      throw new FabricError(
        "API_SOCKET_ONLY",
        "leave the fabric: only an agent's local socket allows this; run `heddle node leave` as root on the node",
      );
    },
  });
}

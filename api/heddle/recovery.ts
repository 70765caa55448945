/** `/v1/heddle/recovery`: recovers the address plan from the nodes after the loss of the store. */
import * as z from "zod";
import { empty } from "../http/request.ts";
import { json } from "../http/route.ts";
import type { RecoveryBackend } from "./fabric-backend.ts";
import { type Operation, operation } from "./operation.ts";
import { models } from "./shapes.ts";

const recovery = z
  .strictObject({
    phase: z.enum(["none", "gathering", "done"]),
    nodes: z
      .array(
        z.strictObject({
          node: z.string(),
          atMs: z.int(),
          hasLeft: z
            .boolean()
            .describe("The node lease has expired, so the node's containers reach no other node."),
          leaseContinues: z
            .literal(true)
            .exactOptional()
            .describe("The recovery continues the expired lease, with the addresses that no other node has."),
          blocks: z.array(z.string()),
          statics: z.array(z.string()),
        }),
      )
      .describe("Nodes that reported their addresses."),
    missing: z.array(z.string()).describe("Nodes that other nodes know, but that have not reported."),
    waitMs: z
      .int()
      .exactOptional()
      .describe("Time that running nodes may still need to report. It is absent once that time has passed."),
    conflicts: z.array(z.strictObject({ about: z.string(), nodes: z.array(z.string()), why: z.string() })),
    networks: z.array(z.string()),
  })
  .register(models, { id: "Recovery" });

const finishSpec = z
  .strictObject({
    gone: z
      .array(z.string().min(1).max(255))
      .max(10_000)
      .exactOptional()
      .describe(
        "Nodes without running containers, as confirmed by the operator. Their addresses become free.",
      ),
  })
  .register(models, { id: "RecoveryFinish" });

export function recoveryOperations(backend: RecoveryBackend): readonly Operation[] {
  return [
    operation({
      id: "recoveryStatus",
      needs: "operator:read",
      method: "GET",
      path: "/v1/heddle/recovery",
      summary: "Shows which addresses the nodes have reported after a loss of the store.",
      answers: { 200: { description: "State of the recovery.", schema: recovery } },
      handle: async (call) => json(call, await backend.status()),
    }),
    operation({
      id: "finishRecovery",
      needs: "operator:write",
      method: "POST",
      path: "/v1/heddle/recovery",
      summary: "Restores the address plan from the reports, and accepts nodes again.",
      body: finishSpec,
      answers: { 200: { description: "The restored address plan.", schema: recovery } },
      handle: async (call, { body }) => json(call, await backend.finish(body.gone ?? [])),
    }),
    operation({
      id: "cancelRecovery",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/recovery",
      summary: "Discards the reports and accepts nodes again. The named nodes release their addresses.",
      query: z.strictObject({
        gone: z
          .string()
          .exactOptional()
          .describe("Nodes whose containers may lose their addresses, separated by commas."),
      }),
      answers: { 204: { description: "Done." } },
      handle: async (_call, { query: { gone = "" } }) => {
        await backend.cancel(gone.split(",").filter(Boolean));
        return empty(204);
      },
    }),
  ];
}

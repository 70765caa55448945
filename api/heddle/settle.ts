/** `/v1/heddle/settle`: the share of one process in the barrier. It asks no other node, so a diagnosis can afford it. */
import * as z from "zod";
import { FabricError } from "../../base/errors/index.ts";
import { json } from "../http/route.ts";
import type { LocalBackend } from "./fabric-backend.ts";
import { type Operation, operation } from "./operation.ts";

/** Short, because `heddle status` waits for it on a node that has a problem. */
const settleMaxMs = 1000;

const result = z.strictObject({
  settled: z.boolean().describe("The process has applied all changes that it knew of."),
  waitsFor: z.string().exactOptional().describe("Present if it has not."),
});

export type SettleResult = z.infer<typeof result>;

export function settleOperation(local: LocalBackend | undefined): Operation {
  return operation({
    id: "settle",
    needs: "agent:read",
    method: "GET",
    path: "/v1/heddle/settle",
    summary: "Waits up to a second until this process has applied all changes that it knows of.",
    answers: { 200: { description: "The result, also after that second.", schema: result } },
    async handle(call) {
      if (!local?.settle)
        throw new FabricError(
          "API_NO_AGENT",
          "settle: a process settles only itself; send the request to it",
        );
      const waitsFor = await local.settle(settleMaxMs);
      return json(call, waitsFor === undefined ? { settled: true } : { settled: false, waitsFor });
    },
  });
}

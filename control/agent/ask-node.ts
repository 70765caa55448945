/** Asks the agent of another node a question. The server that has this agent's session passes it on. */
import { create } from "@bufbuild/protobuf";
import { controlClientLimits } from "../limits.ts";
import { AskNodeRequestSchema } from "../proto/gen/fabric_pb.ts";
import type { ControlClient } from "./control-client.ts";

export interface NodeQuestion {
  readonly target: string;
  readonly json: string;
}

/** @throws CONTROL_NODE_UNREACHED, CONTROL_UNAVAILABLE, CONTROL_TIMEOUT, CONTROL_LIMIT, the other agent's error */
export async function askOtherNode(
  client: Pick<ControlClient, "node" | "call">,
  { target, json }: NodeQuestion,
): Promise<string> {
  const request = create(AskNodeRequestSchema, { node: client.node.name, target, json });
  const options = { action: `ask node "${target}"`, timeoutMs: controlClientLimits.answerTimeoutMs };
  return (await client.call("askNode", request, options)).json;
}

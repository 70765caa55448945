/**
 * Asks the agent of another node a question. The server that has this agent's session passes it on. A server of
 * release 0.6.0 or earlier looks only among its own agents, so the other servers are then asked over connections of their own.
 */
import { create } from "@bufbuild/protobuf";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { statusCode } from "../../base/grpc/index.ts";
import { controlClientLimits } from "../limits.ts";
import { AskNodeRequestSchema } from "../proto/gen/fabric_pb.ts";
import type { ControlClientOptions } from "./client-contract.ts";
import type { ControlClient } from "./control-client.ts";
import { SharedChannels } from "./own-channel.ts";

export interface NodeQuestion {
  readonly target: string;
  readonly json: string;
}

const channelsByClient = new WeakMap<object, SharedChannels>();

/** @throws CONTROL_NODE_UNREACHED, CONTROL_UNAVAILABLE, CONTROL_TIMEOUT, CONTROL_LIMIT, the other agent's error */
export async function askOtherNode(
  client: Pick<ControlClient, "node" | "call" | "state">,
  { servers, trust }: { readonly servers: readonly string[] } & Pick<ControlClientOptions, "trust">,
  { target, json }: NodeQuestion,
): Promise<string> {
  const request = create(AskNodeRequestSchema, { node: client.node.name, target, json });
  const options = { action: `ask node "${target}"`, timeoutMs: controlClientLimits.answerTimeoutMs };
  const { address } = client.state;
  try {
    return (await client.call("askNode", request, options)).json;
  } catch (error) {
    const others = servers.filter((server) => server !== address);
    if (!isAbsent(error) || others.length === 0) throw explained(error, target);
    const channels = channelsByClient.get(client) ?? new SharedChannels();
    channelsByClient.set(client, channels);
    for (const server of others) {
      try {
        return (await channels.use(server, trust, (channel) => channel.call("askNode", request, options)))
          .json;
      } catch (cause) {
        // If this server is unreachable, the node may still be connected to the next one.
        if (!isAbsent(cause) && !isFabricError(cause, "CONTROL_UNAVAILABLE")) throw explained(cause, target);
      }
    }
    throw error;
  }
}

/** True if the server that was asked has no session of the node. */
export function isAbsent(error: unknown): boolean {
  return isFabricError(error, "CONTROL_NODE_UNREACHED") && error.details["reason"] === "absent";
}

/** A server of an earlier release does not know the call. */
function explained(error: unknown, target: string): unknown {
  if (!isFabricError(error) || error.details["grpcStatus"] !== statusCode.unimplemented) return error;
  return new FabricError("CONTROL_NODE_UNREACHED", `ask node "${target}": the server runs an older version`, {
    fix: "upgrade the server",
    cause: error,
    details: { node: target, reason: "older" },
  });
}

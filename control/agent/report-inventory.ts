/**
 * Sends the node's inventory to servers that recover a lost address plan. They admit no node before they have it, so it
 * travels outside of a session.
 */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import type { ControlClientLimits } from "../limits.ts";
import { RestateRequestSchema } from "../proto/gen/fabric_pb.ts";
import type { Channel } from "./channel.ts";

type Statement = Pick<MessageInitShape<typeof RestateRequestSchema>, "node" | "hello" | "statement">;

export const reportAction = "state what this node holds";

/** Closes the channel. @throws the server's error, CONTROL_UNAVAILABLE, CONTROL_TIMEOUT, the signal's reason */
export async function reportInventory(
  channel: Channel,
  report: Statement,
  { callTimeoutMs, handshakeTimeoutMs }: ControlClientLimits,
  signal: AbortSignal,
): Promise<void> {
  try {
    await channel.reached(handshakeTimeoutMs);
    const request = create(RestateRequestSchema, report);
    await channel.call("restate", request, { action: reportAction, timeoutMs: callTimeoutMs, signal });
  } finally {
    channel.close();
  }
}

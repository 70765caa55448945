/** Tells a server that this node has left. The call needs a connection of its own, because a session would join again. */
import { create } from "@bufbuild/protobuf";
import { isSocket } from "../grpc/address.ts";
import { controlClientLimits } from "../limits.ts";
import { RelinquishRequestSchema } from "../proto/gen/fabric_pb.ts";
import { grpcChannels } from "./channel.ts";
import type { ControlClientOptions } from "./client-contract.ts";

export interface DepartureReport {
  readonly node: string;
  readonly epoch: number;
  /** Tried in this order. */
  readonly servers: readonly string[];
  readonly trust: ControlClientOptions["trust"];
}

/** @throws the error of the first server, if none accepts the call */
export async function reportDeparture({ node, epoch, servers, trust }: DepartureReport): Promise<void> {
  const { handshakeTimeoutMs, callTimeoutMs } = controlClientLimits;
  const open = grpcChannels({ ...controlClientLimits, connectTimeoutMs: handshakeTimeoutMs });
  const request = create(RelinquishRequestSchema, { node, epoch: BigInt(epoch) });
  const errors: unknown[] = [];
  for (const server of new Set(servers)) {
    const channel = open(server, isSocket(server) ? undefined : await trust?.credentials(server));
    try {
      await channel.reached(handshakeTimeoutMs);
      await channel.call("leave", request, { action: `remove node "${node}"`, timeoutMs: callTimeoutMs });
      return;
    } catch (error) {
      errors.push(error);
    } finally {
      channel.close();
    }
  }
  throw errors[0];
}

/** Calls to a server over a connection of their own. They need no session, so they also work while no node can join. */
import { isSocket } from "../grpc/address.ts";
import type { ForwardedRequest, ForwardedResponse } from "../http-exchange.ts";
import { controlClientLimits } from "../limits.ts";
import { type Channel, grpcChannels } from "./channel.ts";
import type { ControlClientOptions } from "./client-contract.ts";
import { forwardHttp } from "./forward-http.ts";

type Trust = ControlClientOptions["trust"];

/** There is one attempt, so the TCP connection gets as much time as the handshake. @throws CONTROL_UNAVAILABLE */
export async function withOwnChannel<T>(
  server: string,
  trust: Trust,
  use: (channel: Channel) => Promise<T>,
): Promise<T> {
  const { handshakeTimeoutMs } = controlClientLimits;
  const tls = isSocket(server) ? undefined : await trust?.credentials(server);
  const channel = grpcChannels({ ...controlClientLimits, connectTimeoutMs: handshakeTimeoutMs })(server, tls);
  try {
    await channel.reached(handshakeTimeoutMs);
    return await use(channel);
  } finally {
    channel.close();
  }
}

/** Forwards one HTTP API request. @throws CONTROL_UNAVAILABLE, CONTROL_TIMEOUT, the server's refusal */
export function forwardWithoutSession(
  server: string,
  trust: Trust,
  request: ForwardedRequest,
  timeoutMs: number,
): Promise<ForwardedResponse> {
  return withOwnChannel(server, trust, (channel) =>
    forwardHttp({ node: { name: request.node }, call: channel.call }, request, { timeoutMs }),
  );
}

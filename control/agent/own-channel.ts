/** Calls to a server over a connection of their own. They need no session, so they also work while no node can join. */
import { isSocket } from "../grpc/address.ts";
import type { ForwardedRequest, ForwardedResponse } from "../http-exchange.ts";
import { controlClientLimits } from "../limits.ts";
import { type Channel, grpcChannels } from "./channel.ts";
import type { ControlClientOptions } from "./client-contract.ts";
import { forwardHttp } from "./forward-http.ts";

type Trust = ControlClientOptions["trust"];

/** There is one attempt, so the TCP connection gets as much time as the handshake. @throws CONTROL_UNAVAILABLE */
async function openOwnChannel(
  server: string,
  trust: Trust,
  handshakeTimeoutMs = controlClientLimits.handshakeTimeoutMs,
): Promise<Channel> {
  const tls = isSocket(server) ? undefined : await trust?.credentials(server);
  const channel = grpcChannels({ ...controlClientLimits, connectTimeoutMs: handshakeTimeoutMs })(server, tls);
  try {
    await channel.reached(handshakeTimeoutMs);
    return channel;
  } catch (error) {
    channel.close();
    throw error;
  }
}

/** @throws CONTROL_UNAVAILABLE */
export async function withOwnChannel<T>(
  server: string,
  trust: Trust,
  use: (channel: Channel) => Promise<T>,
): Promise<T> {
  const channel = await openOwnChannel(server, trust);
  try {
    return await use(channel);
  } finally {
    channel.close();
  }
}

/** Lets calls that overlap share one connection per server, so that asking many nodes costs few handshakes. */
export class SharedChannels {
  readonly #open = new Map<string, { readonly channel: Promise<Channel>; users: number }>();
  readonly #handshakeTimeoutMs: number | undefined;

  constructor(handshakeTimeoutMs?: number) {
    this.#handshakeTimeoutMs = handshakeTimeoutMs;
  }

  /** As `withOwnChannel`. */
  async use<T>(server: string, trust: Trust, call: (channel: Channel) => Promise<T>): Promise<T> {
    const shared = this.#open.get(server) ?? {
      channel: openOwnChannel(server, trust, this.#handshakeTimeoutMs),
      users: 0,
    };
    this.#open.set(server, shared);
    shared.users++;
    let channel: Channel | undefined;
    try {
      channel = await shared.channel;
      return await call(channel);
    } finally {
      if (--shared.users === 0) {
        this.#open.delete(server);
        channel?.close();
      }
    }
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

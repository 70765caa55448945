/**
 * An agent's channel to one server: the interface that a connection needs, and its implementation as gRPC. A simulation
 * passes in-memory channels to test connecting, heartbeats and failover under every order of events.
 */
import { controlService, type UnaryInput, type UnaryName, type UnaryOutput } from "../control-service.ts";
import type { CalledMethod, ClientCall } from "../grpc/client-call.ts";
import { ConnectTimeouts } from "../grpc/connect-timeouts.ts";
import { type CallOptions, GrpcClient } from "../grpc/grpc-client.ts";
import type { ControlClientLimits } from "../limits.ts";
import type {
  AgentMessage,
  HttpRequestPart,
  HttpResponsePart,
  ServerMessage,
} from "../proto/gen/fabric_pb.ts";
import type { ServerTls } from "../trust/server-tls.ts";
import type { HttpBatchesCall } from "./http-batches.ts";

/** The part of the session's call that a connection uses. */
export type SessionCall = Pick<
  ClientCall<AgentMessage, ServerMessage>,
  "read" | "write" | "end" | "cancel" | "isCongested"
>;
export type HttpStreamCall = ClientCall<HttpRequestPart, HttpResponsePart>;

export interface Channel {
  /** Resolves when the server is reachable. @throws CONTROL_UNAVAILABLE when it is not, or a step takes too long */
  reached(handshakeTimeoutMs: number): Promise<void>;
  /** Sets the listener for received data, parts of messages included. */
  onData?(listener: () => void): void;
  session(): SessionCall;
  /** @throws the server's error, CONTROL_UNAVAILABLE, CONTROL_TIMEOUT, the signal's reason */
  call<Name extends UnaryName>(
    name: Name,
    request: UnaryInput<Name>,
    options: CallOptions,
  ): Promise<UnaryOutput<Name>>;
  /** The server hands a long answer of a batch only to a call on the same connection, so that call names it in `beside`. */
  httpStream(beside?: HttpBatchesCall): HttpStreamCall;
  httpBatches?(): HttpBatchesCall;
  /** True if new calls no longer use the connection of this call. */
  hasMovedFrom?(call: HttpBatchesCall): boolean;
  close(): void;
}

/** `tls` holds the credentials for this server; undefined means plain text. `currentTls` returns them later again. */
export type OpenChannel = (
  server: string,
  tls: ServerTls | undefined,
  currentTls?: () => Promise<ServerTls | undefined>,
) => Channel;

type Limits = Pick<ControlClientLimits, "messageMaxBytes" | "connectTimeoutMs">;

export function grpcChannels({ messageMaxBytes, connectTimeoutMs }: Limits): OpenChannel {
  const connectTimeouts = new ConnectTimeouts(connectTimeoutMs);
  return (server, tls, currentTls) => {
    const client = new GrpcClient({ server, tls, currentTls, messageMaxBytes, connectTimeouts });
    return {
      reached: (timeoutMs) => client.reached(timeoutMs),
      onData: (listener) => {
        client.onData = listener;
      },
      session: () => client.open(controlService.session, "keep session"),
      call: <Name extends UnaryName>(name: Name, request: UnaryInput<Name>, options: CallOptions) =>
        client.unary(
          controlService[name] as CalledMethod<UnaryInput<Name>, UnaryOutput<Name>>,
          request,
          options,
        ),
      httpStream: (beside) =>
        client.open(controlService.httpStream, "forward a request", {}, beside?.session),
      httpBatches: () => client.open(controlService.httpBatches, "forward a request"),
      hasMovedFrom: (call) => client.hasMovedFrom(call),
      close: () => client.close(),
    };
  };
}

/**
 * Calls grpc.health.v1.Health/Check with grpc-js, on a channel of its own that ends with the call. The channel uses no
 * proxy from the environment, no service config from DNS and no retries.
 *
 * Source: grpc-proto, grpc/health/v1/health.proto.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe } from "node:diagnostics_channel";
import { isIPv6, type Socket } from "node:net";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Int32ValueSchema, StringValueSchema } from "@bufbuild/protobuf/wkt";
import {
  ChannelCredentials,
  type ChannelOptions,
  Client,
  type ClientReadableStream,
  credentials,
  type experimental,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { FabricError } from "../../base/errors/index.ts";
import { secure } from "./connection.ts";
import type { ProbeTarget, ProbeTls } from "./target.ts";

const servingStatuses = ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"];
const tooLong = "the answer is no health status: too long";
const detailsCharsMax = 256;
/** The server's deadline is later than the signal, so that a timeout always has the same output. */
const deadlineMarginMs = 1000;

const channelOptions: ChannelOptions = {
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
  "grpc.enable_retries": 0,
  "grpc.enable_channelz": 0,
  "grpc.use_local_subchannel_pool": 1,
  // A valid response has two bytes.
  "grpc.max_receive_message_length": 1024,
  // In megabytes, the minimum that Node accepts.
  "grpc-node.max_session_memory": 1,
};

/**
 * The sockets that grpc-js has opened for a call. Closing a channel leaves those open that are still in a handshake, so
 * a service that hangs would cost one descriptor per run.
 */
const callSockets = new AsyncLocalStorage<Socket[]>();
subscribe("net.client.socket", (message) => {
  callSockets.getStore()?.push((message as { readonly socket: Socket }).socket);
});

/** Returns the name of the serving status. @throws HEALTH_PROBE_FAILED, or the signal's reason */
export async function callHealth(
  target: ProbeTarget & ProbeTls,
  service: string,
  signal: AbortSignal,
  timeoutMs: number,
): Promise<string> {
  signal.throwIfAborted();
  const sockets: Socket[] = [];
  const client = openClient(target, signal);
  // On the wire this is a unary call. As a stream, it can be cancelled when a server sends a second message.
  const call = callSockets.run(sockets, () =>
    client.makeServerStreamRequest("/grpc.health.v1.Health/Check", encodeRequest, decodeResponse, service, {
      deadline: Date.now() + timeoutMs + deadlineMarginMs,
    }),
  );
  const cancel = () => call.cancel();
  signal.addEventListener("abort", cancel);
  try {
    return await servingStatus(call);
  } finally {
    signal.removeEventListener("abort", cancel);
    cancel();
    client.close();
    for (const socket of sockets) socket.destroy();
  }
}

function servingStatus(call: ClientReadableStream<number>): Promise<string> {
  return new Promise((resolve, reject) => {
    const fail = (why: string) => reject(new FabricError("HEALTH_PROBE_FAILED", why));
    let serving: number | undefined;
    call.on("data", (response: number) => {
      if (serving !== undefined) fail(tooLong);
      serving = response;
    });
    call.on("error", (error: ServiceError) => fail(failureText(error)));
    call.on("end", () => {
      const name = servingStatuses[serving ?? -1];
      if (name === undefined) fail("the answer is no health status");
      else resolve(name);
    });
  });
}

function openClient(target: ProbeTarget & ProbeTls, signal: AbortSignal): Client {
  const { host, port, tls } = target;
  // The scheme prevents a host named "unix" from selecting another resolver.
  const address = `dns:${isIPv6(host) ? `[${host}]` : host}:${port}`;
  const security = tls ? new ProbeCredentials(target, signal) : credentials.createInsecure();
  return new Client(address, security, channelOptions);
}

/** The TLS of all other probes. The credentials of grpc-js always send SNI, even to a bare address. */
class ProbeCredentials extends ChannelCredentials {
  readonly #connector: experimental.SecureConnector;

  constructor(target: ProbeTarget & ProbeTls, signal: AbortSignal) {
    super();
    this.#connector = {
      connect: async (socket) => ({ socket: await secure(socket, target, signal, ["h2"]), secure: true }),
      waitForReady: async () => {},
      getCallCredentials: () => credentials.createEmpty(),
      destroy: () => {},
    };
  }

  override _isSecure = () => true;
  override _equals = (other: ChannelCredentials) => other === this;
  override _createSecureConnector = () => this.#connector;
}

/** The request (`string service = 1`) has the encoding of a StringValue. */
function encodeRequest(service: string): Buffer {
  return Buffer.from(toBinary(StringValueSchema, create(StringValueSchema, { value: service })));
}

/** The response (`ServingStatus status = 1`) has the encoding of an Int32Value. */
function decodeResponse(bytes: Buffer): number {
  return fromBinary(Int32ValueSchema, bytes).value;
}

/** Removes the time that grpc-js adds to a connection error, since each new output is a write to the store. */
function failureText({ code, details }: ServiceError): string {
  if (code === status.RESOURCE_EXHAUSTED && details.includes("larger than max")) return tooLong;
  const httpStatus = /^Received HTTP status code (\d+)/.exec(details)?.[1];
  if (httpStatus) return `HTTP status ${httpStatus}`;
  const cause = /Last error: (?:\w*Error[^:]*: )?(.*?)(?: ?\(\d{4}-[^)]*Z\))?\. Resolution note/s.exec(
    details,
  );
  return cause?.[1] ?? `status ${code} ${details.slice(0, detailsCharsMax)}`.trim();
}

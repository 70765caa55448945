/**
 * One HTTP API request with streamed bodies, on the current connection. It ends when either side is done, when the
 * caller aborts its signal or stops iterating, or when the connection is lost.
 */
import { create } from "@bufbuild/protobuf";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import {
  actionOf,
  type ByteStream,
  dataOf,
  fromFields,
  requestHeaders,
  responseHeaders,
  type StreamedRequest,
  type StreamedResponse,
  toFields,
} from "../http-exchange.ts";
import { HttpRequestPartSchema, HttpRequestSchema, type HttpResponsePart } from "../proto/gen/fabric_pb.ts";
import type { HttpStreamCall } from "./channel.ts";

/** @throws the server's error, CONTROL_UNAVAILABLE, the signal's reason */
export async function exchangeStreams(
  call: HttpStreamCall,
  request: StreamedRequest & { readonly batchedId?: number },
  server: string,
  signal: AbortSignal | undefined,
): Promise<StreamedResponse> {
  const action = actionOf(request);
  signal?.addEventListener("abort", () => call.cancel(), { once: true, signal: call.signal });
  const failure = (error: unknown): unknown => {
    if (signal?.aborted) return signal.reason;
    return isFabricError(error) ? error : endedEarly(action, server, error);
  };
  try {
    signal?.throwIfAborted();
    const parts = call.messages();
    const { node, method, target, batchedId = 0 } = request;
    const headers = toFields(request.headers, requestHeaders);
    const head = create(HttpRequestSchema, { node, method, target, headers, batchedId });
    call.write(create(HttpRequestPartSchema, { kind: { case: "head", value: head } }));
    const first = parts.next();
    // An error that stops the upload also stops the response, which reports it.
    send(call, request.body).catch(() => call.cancel());
    const { value } = await first;
    const kind = (value as HttpResponsePart | undefined)?.kind;
    if (kind?.case !== "head") throw endedEarly(action, server);
    const { status, headers: answered } = kind.value;
    return {
      status,
      headers: fromFields(answered, responseHeaders),
      body: responseBody(call, parts, failure),
    };
  } catch (error) {
    call.cancel();
    throw failure(error);
  }
}

async function* responseBody(
  call: HttpStreamCall,
  parts: AsyncIterator<HttpResponsePart>,
  failure: (error: unknown) => unknown,
): ByteStream {
  try {
    yield* dataOf(parts);
  } catch (error) {
    throw failure(error);
  } finally {
    call.cancel();
  }
}

async function send(call: HttpStreamCall, body: ByteStream): Promise<void> {
  for await (const data of body) {
    if (call.signal.aborted) return;
    await call.written(create(HttpRequestPartSchema, { kind: { case: "data", value: data } }));
  }
  call.end();
}

function endedEarly(action: string, server: string, cause?: unknown): FabricError {
  return new FabricError(
    "CONTROL_UNAVAILABLE",
    `${action}: server ${server} closed the stream without a response; try again`,
    { cause, details: { server } },
  );
}

/**
 * HTTP API requests from another node with a streamed body or response. Parts are read and produced only as fast as the
 * other end consumes them. When the caller disconnects, both streams end.
 */
import { create } from "@bufbuild/protobuf";
import { FabricError } from "../../../base/errors/index.ts";
import type { ServerCall } from "../../grpc/server-call.ts";
import { dataOf, filterHeaders, type HttpStreamHandler, requestHeaders } from "../../http-exchange.ts";
import {
  type HttpRequest,
  type HttpRequestPart,
  type HttpResponsePart,
  HttpResponsePartSchema,
  HttpResponseSchema,
} from "../../proto/gen/fabric_pb.ts";
import type { CallCount } from "./call-count.ts";

export type HttpStreamCall = ServerCall<HttpRequestPart, HttpResponsePart>;

export interface HttpStreamContext {
  readonly handle: HttpStreamHandler;
  readonly calls: CallCount;
  readonly log: (error: unknown) => void;
}

/** Never rejects: errors are sent to the caller. */
export async function serveHttpStream(context: HttpStreamContext, call: HttpStreamCall): Promise<void> {
  const { signal } = call;
  try {
    const parts = call.messages();
    const head = await readHead(parts);
    context.calls.enter(head.node);
    try {
      await answer(context.handle, call, head, parts, signal);
    } finally {
      context.calls.leave(head.node);
    }
  } catch (error) {
    if (signal.aborted) return;
    context.log(error);
    call.fail(error);
  }
}

async function answer(
  handle: HttpStreamHandler,
  call: HttpStreamCall,
  { node, method, target, headers }: HttpRequest,
  parts: AsyncIterator<HttpRequestPart>,
  signal: AbortSignal,
): Promise<void> {
  const request = { node, method, target, headers: filterHeaders(headers, requestHeaders) };
  const response = await handle({ ...request, body: dataOf(parts) }, signal);
  const head = create(HttpResponseSchema, { status: response.status, headers: [...response.headers] });
  const send = (kind: HttpResponsePart["kind"]) => call.written(create(HttpResponsePartSchema, { kind }));
  await send({ case: "head", value: head });
  for await (const data of response.body) {
    if (signal.aborted) return;
    await send({ case: "data", value: data });
  }
  call.end();
}

async function readHead(parts: AsyncIterator<HttpRequestPart>): Promise<HttpRequest> {
  const { value } = await parts.next();
  const kind = (value as HttpRequestPart | undefined)?.kind;
  if (kind?.case === "head") return kind.value;
  throw new FabricError(
    "CONTROL_PROTOCOL",
    "serve a streamed request: the request head is missing; install the same release on agent and server",
  );
}

/**
 * HTTP API requests from another node with a streamed body or response. Parts are read and produced only as fast as the
 * other end consumes them. When the caller disconnects, both streams end.
 */
import { create } from "@bufbuild/protobuf";
import { FabricError } from "../../../base/errors/index.ts";
import type { ServerCall } from "../../grpc/server-call.ts";
import {
  dataOf,
  fromFields,
  inParts,
  requestHeaders,
  responseHeaders,
  type ServedResponse,
  toFields,
} from "../../http-exchange.ts";
import {
  type HttpRequest,
  type HttpRequestPart,
  type HttpResponsePart,
  HttpResponsePartSchema,
  HttpResponseSchema,
} from "../../proto/gen/fabric_pb.ts";
import type { HttpBatchService, HttpContext } from "./http-batches.ts";

export type HttpStreamCall = ServerCall<HttpRequestPart, HttpResponsePart>;

/** Never rejects: errors are sent to the caller. */
export async function serveHttpStream(
  { handle, calls, log }: HttpContext,
  batches: HttpBatchService,
  call: HttpStreamCall,
): Promise<void> {
  const { signal } = call;
  try {
    const parts = call.messages();
    const { node, method, target, headers, body, batchedId } = await readHead(parts);
    const waiting = batchedId === 0 ? undefined : batches.collect(call.caller, batchedId);
    if (batchedId !== 0 && !waiting) throw noAnswerWaits();
    calls.enter(node);
    try {
      const request = { node, method, target, headers: fromFields(headers, requestHeaders), body, signal };
      await answer(call, waiting ?? (await handle({ ...request, upload: dataOf(parts), takesStream: true })));
    } finally {
      calls.leave(node);
    }
  } catch (error) {
    if (signal.aborted) return;
    log(error);
    call.fail(error);
  }
}

async function answer(call: HttpStreamCall, { status, headers, body }: ServedResponse): Promise<void> {
  const head = create(HttpResponseSchema, { status, headers: toFields(headers, responseHeaders) });
  const send = (kind: HttpResponsePart["kind"]) => call.written(create(HttpResponsePartSchema, { kind }));
  await send({ case: "head", value: head });
  for await (const data of inParts(body)) {
    if (call.signal.aborted) return;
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

function noAnswerWaits(): FabricError {
  return new FabricError("CONTROL_UNAVAILABLE", "collect a long answer: its request has ended; try again");
}

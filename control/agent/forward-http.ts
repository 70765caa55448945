/** Forwards one HTTP API request over the control channel, with only the headers that may pass. */

import { create } from "@bufbuild/protobuf";
import type { UnaryInput, UnaryOutput } from "../control-service.ts";
import type { CallOptions } from "../grpc/grpc-client.ts";
import {
  actionOf,
  type ForwardedRequest,
  type ForwardedResponse,
  fromFields,
  requestHeaders,
  responseHeaders,
  toFields,
} from "../http-exchange.ts";
import { HttpRequestSchema } from "../proto/gen/fabric_pb.ts";

export interface HttpCaller {
  readonly node: { readonly name: string };
  call(name: "http", request: UnaryInput<"http">, options: CallOptions): Promise<UnaryOutput<"http">>;
}

/** @throws CONTROL_UNAVAILABLE, CONTROL_TIMEOUT, CONTROL_LIMIT, the signal's reason */
export async function forwardHttp(
  client: HttpCaller,
  { method, target, body, headers }: Omit<ForwardedRequest, "node">,
  limits: { readonly signal?: AbortSignal | undefined; readonly timeoutMs: number },
): Promise<ForwardedResponse> {
  const message = create(HttpRequestSchema, {
    node: client.node.name,
    method,
    target,
    body,
    headers: toFields(headers, requestHeaders),
  });
  const reply = await client.call("http", message, { action: actionOf(message), ...limits });
  return { status: reply.status, headers: fromFields(reply.headers, responseHeaders), body: reply.body };
}

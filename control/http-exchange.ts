/**
 * One HTTP API request on its way from an agent to a server. Bodies are whole, or streams where the API requires it
 * (watches, snapshots, long lists); streams are pulled part by part, as fast as the other side reads. Only listed headers are
 * forwarded, so neither side can make the other forward any other header.
 */
import type { HttpRequestPart, HttpResponsePart } from "./proto/gen/fabric_pb.ts";

/** Names are in lower case in a request, and as the server wrote them in a response. */
export type HttpHeaders = Readonly<Record<string, string>>;

export interface ForwardedRequest {
  /** Node that received the request. */
  readonly node: string;
  readonly method: string;
  /** Path with query. */
  readonly target: string;
  readonly headers: HttpHeaders;
  readonly body: Uint8Array;
}

export interface ForwardedResponse {
  readonly status: number;
  readonly headers: HttpHeaders;
  readonly body: Uint8Array;
}

/** A reader that stops iterating also ends the producer. */
export type ByteStream = AsyncIterable<Uint8Array>;

export interface StreamedRequest extends Omit<ForwardedRequest, "body"> {
  readonly body: ByteStream;
}

export interface StreamedResponse extends Omit<ForwardedResponse, "body"> {
  readonly body: ByteStream;
}

export interface ServedRequest extends ForwardedRequest {
  /** Replaces `body`, which is then empty. */
  readonly upload?: ByteStream;
  /** False: the body of the response must not be a stream. */
  readonly takesStream: boolean;
  /** Aborts when the caller disconnects. */
  readonly signal: AbortSignal;
}

export interface ServedResponse extends Omit<ForwardedResponse, "body"> {
  readonly body: string | Uint8Array | ByteStream;
}

export type HttpHandler = (request: ServedRequest) => Promise<ServedResponse>;

export function isStream(body: ServedResponse["body"]): body is ByteStream {
  return typeof body !== "string" && !(body instanceof Uint8Array);
}

/** For error messages. */
export function actionOf({ method, target }: Pick<ForwardedRequest, "method" | "target">): string {
  return `forward ${method} ${target.slice(0, 200)}`;
}

/** Yields the data that follows the head of a streamed request or response. */
export async function* dataOf(parts: AsyncIterator<HttpRequestPart | HttpResponsePart>): ByteStream {
  for (let part = await parts.next(); !part.done; part = await parts.next())
    if (part.value.kind.case === "data") yield part.value.kind.value;
}

/** Maximum part of a body per message; longer chunks are split. */
const streamPartBytes = 64 * 1024;

export async function* inParts(body: ServedResponse["body"]): ByteStream {
  for await (const bytes of isStream(body) ? body : [bytesOf(body)])
    for (let at = 0; at < bytes.length; at += streamPartBytes) yield bytes.subarray(at, at + streamPartBytes);
}

export function bytesOf(body: string | Uint8Array): Uint8Array {
  return typeof body === "string" ? Buffer.from(body) : body;
}

export const requestHeaders =
  /^(?:x-consul-|x-heddle-|(?:accept|authorization|cache-control|content-type|if-none-match|x-forwarded-for|last-event-id)$)/;

export const responseHeaders =
  /^(?:x-consul-|x-heddle-|(?:age|allow|cache-control|content-type|etag|location|retry-after|vary|x-cache)$)/i;

/** Returns the headers whose name matches. The other side may have sent values of any type. */
export function filterHeaders(headers: Readonly<Record<string, unknown>>, allowed: RegExp): HttpHeaders {
  const passed: Record<string, string> = {};
  for (const name in headers) {
    const value = headers[name];
    if (typeof value === "string" && allowed.test(name)) passed[name] = value;
  }
  return passed;
}

interface HeaderField {
  readonly name: string;
  readonly value: string;
}

/** Converts the headers that may pass to the form of protobuf, and the next function back. */
export function toFields(headers: HttpHeaders, allowed: RegExp): HeaderField[] {
  return Object.entries(filterHeaders(headers, allowed)).map(([name, value]) => ({ name, value }));
}

export function fromFields(fields: readonly HeaderField[], allowed: RegExp): HttpHeaders {
  return filterHeaders(Object.fromEntries(fields.map(({ name, value }) => [name, value])), allowed);
}

/**
 * Writes an answer as a response of node:http. A long or streamed one is written in parts, and the next part is
 * requested only when the client has read the previous one. The connection closes if the client reads nothing for
 * `stallMs`: Node's own socket timeout starts again with everything that the client sends. The connection also closes
 * if the source of a stream fails, because the client would otherwise mistake the partial answer for a complete one.
 */
import type { ServerResponse } from "node:http";
import { detach, isDefect, reportDefect } from "../../base/defects/index.ts";
import { fanoutLimits } from "../blocking/limits.ts";
import { turn } from "../blocking/turns.ts";
import { type ApiResponse, type ByteStream, isByteStream, pathOf } from "./request.ts";

export interface ResponseOptions {
  readonly stallMs: number;
  /** Closes the connection after the answer. */
  readonly isLast: boolean;
}

const { partBytes } = fanoutLimits;
/** A longer body waits for its turn. */
const atOnceBytesMax = 64 * 1024;

/** @throws when a header has invalid characters; nothing is written then */
export function writeResponse(
  response: ServerResponse,
  { status, headers, body }: ApiResponse,
  { stallMs, isLast }: ResponseOptions,
): void {
  // Names and values in turn. A copy of the object would be slow, because the answers have many shapes.
  const all: string[] = [];
  for (const name in headers) all.push(name, headers[name] as string);
  if (isLast) all.push("Connection", "close");
  const isStream = isByteStream(body);
  const bytes = isStream ? 0 : typeof body === "string" ? Buffer.byteLength(body) : body.length;
  if (!isStream && status !== 204 && status !== 304) all.push("Content-Length", `${bytes}`);
  response.writeHead(status, all);
  if (response.req.method === "HEAD") {
    response.end();
    if (isStream) abandon(body);
  } else if (isStream) detach("write an HTTP response", writeParts(response, body, stallMs));
  else if (bytes > atOnceBytesMax)
    detach("write an HTTP response", writeParts(response, partsOf(body), stallMs));
  // A text with one byte per character is ASCII, which Node can copy without encoding it.
  else end(response, body, bytes === body.length ? "latin1" : "utf8", stallMs);
}

/** Ends the source of an unread stream. The source must start first, so that its cleanup code runs. */
export function abandon(body: ByteStream): void {
  const parts = body[Symbol.asyncIterator]();
  const stop = () => parts.return?.();
  parts
    .next()
    .then(stop, stop)
    .catch(() => undefined);
}

async function writeParts(response: ServerResponse, parts: ByteStream, stallMs: number): Promise<void> {
  try {
    for await (const part of parts) {
      if (response.closed) return;
      if (response.write(part)) continue;
      await drained(response, stallMs);
      // The socket of a fast client drains without a turn of the event loop.
      await turn(pathOf(response.req.url ?? ""));
    }
    end(response, "", "utf8", stallMs);
  } catch (error) {
    if (isDefect(error)) reportDefect("write an HTTP response", error);
    response.destroy();
  }
}

async function* partsOf(body: string | Uint8Array): ByteStream {
  const bytes = typeof body === "string" ? Buffer.from(body) : body;
  await turn(bytes);
  for (let at = 0; at < bytes.length; at += partBytes) yield bytes.subarray(at, at + partBytes);
}

function end(
  response: ServerResponse,
  body: string | Uint8Array,
  encoding: BufferEncoding,
  stallMs: number,
): void {
  response.end(body, encoding);
  if (response.req.socket.writableLength > 0) detach("write an HTTP response", drained(response, stallMs));
}

/** Resolves when the client has read what was written, or is gone. */
function drained(response: ServerResponse, stallMs: number): Promise<void> {
  return new Promise((resolve) => {
    const late = setTimeout(() => response.req.socket.destroy(), stallMs);
    const settle = () => {
      clearTimeout(late);
      response.off("drain", settle).off("close", settle);
      resolve();
    };
    response.on("drain", settle).on("close", settle);
    if (response.closed) settle();
  });
}

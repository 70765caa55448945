/**
 * `/ui/events?source=ROUTE&source=…`: everything that a page shows, as one stream of Server-Sent Events, because a
 * browser opens only six connections per host. The field `source` of an event is the position of its route in the query.
 * This protocol belongs to the page of the same release, and is no public interface.
 *
 * The stream is a client of this process's API with the token of the request, so it can show nothing that the token may
 * not read. Sources fail and recover one by one: an agent without a server still reports its own status.
 *
 * Always holds: a source reads on only when the client has taken its previous event.
 */

import { once, setMaxListeners } from "node:events";
import { PassThrough } from "node:stream";
import type { Clock } from "../../base/clock/index.ts";
import { noteLimited, Shares } from "../../base/queue/index.ts";
import { Query } from "../http/query.ts";
import {
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  empty,
  pathOf,
  plainText,
} from "../http/request.ts";
import { clientOf } from "../http/request-client.ts";
import { pageLimits } from "./limits.ts";
import { followSource } from "./page-sources.ts";

const streamHeaders = {
  "Content-Type": "text/event-stream",
  "Cache-Control": "no-store",
  "X-Content-Type-Options": "nosniff",
  // nginx would otherwise hold events back until its buffer is full.
  "X-Accel-Buffering": "no",
};

/** Some of Consul's other routes write on GET. */
const readable = /^\/v1\/(heddle|kv)\/[!-~]*$/;

export function pageStreams(api: ApiHandler, clock: Clock): (request: ApiRequest) => ApiResponse {
  const { pagesMax, sourcesMax } = pageLimits;
  const onLimited = noteLimited(clock, "web pages");
  const pages = new Shares({ max: pagesMax, onLimited });
  return (request) => {
    const targets = new Query(request.target.slice(pathOf(request.target).length + 1)).all("source");
    if (targets.length > sourcesMax || !targets.every((target) => readable.test(target)))
      return plainText(
        400,
        `open event stream: expected at most ${sourcesMax} sources below /v1/heddle/ or /v1/kv/`,
      );
    const client = clientOf(request);
    if (!pages.enter(client))
      return plainText(429, `open event stream: ${pagesMax} pages are open; close one, or use another node`);
    const leave = () => pages.leave(client);
    if (request.method === "HEAD") {
      leave();
      return empty(200, streamHeaders);
    }
    const body = openStream(api, clock, request, targets).once("close", leave);
    return { status: 200, headers: streamHeaders, body };
  };
}

function openStream(
  api: ApiHandler,
  clock: Clock,
  request: ApiRequest,
  targets: readonly string[],
): PassThrough {
  const stream = new PassThrough();
  const ending = new AbortController();
  const { signal } = ending;
  // Each source waits for both.
  setMaxListeners(0, stream, signal);
  const end = () => stream.destroy();
  stream.once("close", () => ending.abort());
  if (request.signal?.aborted) return end();
  request.signal?.addEventListener("abort", end, { once: true });

  const write = async (text: string) => {
    signal.throwIfAborted();
    if (!stream.write(text)) await once(stream, "drain", { signal });
  };
  const beat = async () => {
    while (!signal.aborted) {
      await write(`event: heartbeat\ndata: ${JSON.stringify({ nowMs: clock.wallMs() })}\n\n`);
      await clock.sleep(pageLimits.heartbeatMs, signal);
    }
  };
  beat().catch(end);

  const { authorization, "x-consul-token": token } = request.headers;
  const headers = { ...(authorization && { authorization }), ...(token && { "x-consul-token": token }) };
  const common = { method: "GET", headers, body: new Uint8Array(0), remote: request.remote ?? "" };
  for (const [source, target] of targets.entries()) {
    followSource(target, {
      clock,
      signal,
      get: (path, until) => api({ ...common, target: path, signal: until }),
      send: (events) => write(events.map((event) => `source: ${source}\n${event}\n\n`).join("")),
    }).catch(end);
  }
  return stream;
}

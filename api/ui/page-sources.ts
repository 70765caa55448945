/**
 * Turns one route into events for the page, until the signal aborts.
 *
 * A route below `/v1/heddle/watch/` keeps its own events, after an event `opened`. It is reopened at its last position.
 * Any other route is read repeatedly, as a blocking query if it supports that, and sends `value` when its response changed.
 * Both kinds send `failed` when the route refuses or breaks, and try again.
 *
 * Cost: reading takes at most a fifth of the time, and sends about 1 MB per second at most.
 */
import { hash } from "node:crypto";
import type { Clock } from "../../base/clock/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { type ApiResponse, type ByteStream, isByteStream, pathOf } from "../http/request.ts";
import { pageLimits } from "./limits.ts";

export interface SourceContext {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  get(target: string, signal: AbortSignal): Promise<ApiResponse>;
  /** Each event is its lines, without the empty line that ends it. Resolves when the client can take more. */
  send(events: readonly string[]): Promise<void>;
}

/** Data of the event `failed`. */
export interface SourceFailure {
  /** HTTP status; 0 without a response. */
  readonly status: number;
  readonly code?: string;
  readonly message: string;
}

/** Data of the event `value`. */
export interface SourceValue<Body> {
  readonly body: Body;
  /** Set while the server answers from memory, because it has lost its store. */
  readonly storeLostForMs?: number;
}

const { pollMs, readTimeoutMs, responseBytesMax } = pageLimits;
const waitMs = 5000;
/** Pause after a blocking query, so that a busy key does not flood the page. */
const burstMs = 250;
const bytesPerMs = 1000;

export function followSource(target: string, context: SourceContext): Promise<void> {
  return target.startsWith("/v1/heddle/watch/") ? watch(target, context) : poll(target, context);
}

async function poll(target: string, context: SourceContext): Promise<void> {
  const { clock, signal, send } = context;
  let sent = "";
  let index: string | undefined;
  while (!signal.aborted) {
    const startMs = clock.monotonicMs();
    const blocking = index === undefined ? {} : { index, wait: `${waitMs}ms` };
    const read = await readOnce(withQuery(target, blocking), context);
    const digest = hash("sha256", read.event);
    if (digest !== sent) await send([read.event]);
    sent = digest;
    const workMs = index === undefined && read.isValue ? clock.monotonicMs() - startMs : 0;
    index = read.index;
    const pauseMs = Math.max(
      index === undefined ? pollMs : burstMs,
      4 * workMs,
      read.event.length / bytesPerMs,
    );
    await clock.sleep(pauseMs, signal);
  }
}

interface Read {
  readonly event: string;
  readonly isValue: boolean;
  /** Present if the route supports blocking queries. */
  readonly index?: string | undefined;
}

async function readOnce(target: string, { clock, signal, get }: SourceContext): Promise<Read> {
  const late = new AbortController();
  const timer = clock.setTimer(readTimeoutMs + waitMs, () => late.abort());
  try {
    const response = await get(target, AbortSignal.any([signal, late.signal]));
    const text = await textOf(response);
    const index = headerOf(response, "x-consul-index");
    if (text === undefined) return { event: failed({ status: 0, message: tooLong }), isValue: false };
    if (response.status !== 200 || headerOf(response, "content-type") !== "application/json")
      return { event: failed(failureOf(response.status, text)), isValue: false, index };
    const isStale = headerOf(response, "x-consul-knownleader") === "false";
    const age = isStale ? `,"storeLostForMs":${Number(headerOf(response, "x-consul-lastcontact")) || 0}` : "";
    return { event: `event: value\ndata: {"body":${text.replaceAll("\n", "")}${age}}`, isValue: true, index };
  } catch {
    signal.throwIfAborted();
    const message = late.signal.aborted ? `no response within ${formatDuration(readTimeoutMs)}` : interrupted;
    return { event: failed({ status: 0, message }), isValue: false };
  } finally {
    timer.cancel();
  }
}

const tooLong = `the response is larger than ${responseBytesMax / 2 ** 20} MiB; use the command line`;
const interrupted = "the connection to the server ended";

async function watch(target: string, { clock, signal, get, send }: SourceContext): Promise<void> {
  let since = new URLSearchParams(target.slice(pathOf(target).length)).get("since") ?? "";
  while (!signal.aborted) {
    let failure: SourceFailure = { status: 0, message: interrupted };
    try {
      // Stale, so that the page keeps its data while the server has no store.
      const response = await get(withQuery(pathOf(target), { stale: "", ...(since && { since }) }), signal);
      if (response.status === 200 && isByteStream(response.body)) {
        let opened = [`event: opened\ndata: ${JSON.stringify({ isResumed: since !== "" })}`];
        for await (const events of eventsOf(response.body)) {
          await send([...opened, ...events]);
          opened = [];
          for (const event of events) since = /^id: (.*)$/m.exec(event)?.[1] ?? since;
        }
      } else failure = failureOf(response.status, (await textOf(response)) ?? "");
    } catch {
      signal.throwIfAborted();
    }
    // The position is too old, or belongs to another store.
    if (failure.status === 410 && since !== "") since = "";
    else {
      await send([failed(failure)]);
      await clock.sleep(pollMs, signal);
    }
  }
}

/** Parts of a forwarded stream end anywhere, also within a character. */
async function* eventsOf(parts: ByteStream): AsyncGenerator<readonly string[]> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const part of parts) {
    const events = (rest + decoder.decode(part, { stream: true })).split("\n\n");
    rest = events.pop() ?? "";
    if (events.length > 0) yield events;
  }
}

/** Returns undefined for a body above the limit. */
async function textOf({ body }: ApiResponse): Promise<string | undefined> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of isByteStream(body) ? body : [Buffer.from(body)]) {
    bytes += part.length;
    if (bytes > responseBytesMax) return undefined;
    parts.push(part);
  }
  return Buffer.concat(parts).toString();
}

/** Heddle's routes return errors as JSON, Consul's as text. */
function failureOf(status: number, text: string): SourceFailure {
  try {
    const { code, message } = JSON.parse(text);
    return typeof message === "string" ? { status, code, message } : { status, message: text };
  } catch {
    return { status, message: text };
  }
}

function failed(failure: SourceFailure): string {
  return `event: failed\ndata: ${JSON.stringify(failure)}`;
}

/** Forwarded responses have header names in lower case. */
function headerOf({ headers }: ApiResponse, name: string): string | undefined {
  return Object.entries(headers).find(([each]) => each.toLowerCase() === name)?.[1];
}

function withQuery(target: string, query: Readonly<Record<string, string>>): string {
  const text = new URLSearchParams(query).toString();
  return text === "" ? target : `${target}${target.includes("?") ? "&" : "?"}${text}`;
}

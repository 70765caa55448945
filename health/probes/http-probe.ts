/**
 * Sends one HTTP request on its own connection: 2xx passes, 429 warns, any other response is critical.
 *
 * Redirects are followed as in Consul's HTTP client: 301, 302 and 303 become a GET without a body, 307 and 308 repeat
 * the request. The check's own headers are only sent to the same host, and not after a change from TLS to plain text,
 * so that a redirect cannot leak a token. Its `Host` header is only kept for a relative location, since an absolute one
 * names the host itself. The body is only read up to the size that is kept.
 */

import { type IncomingMessage, request as requestHttp, STATUS_CODES } from "node:http";
import { request as requestHttps } from "node:https";
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { errorText, openConnection } from "./connection.ts";
import { clipText } from "./output.ts";
import {
  type CheckFields,
  type ProbeContext,
  type ProbeResult,
  type ProbeType,
  type Timing,
  withValue,
} from "./probe.ts";
import { tlsOptions } from "./target.ts";

export interface HttpProbe extends Timing {
  readonly kind: "http";
  readonly url: string;
  /** Default GET. */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, readonly string[]>>;
  readonly body?: string;
  readonly tlsSkipVerify?: boolean;
  /** Name for SNI and certificate verification; replaces the URL's host. */
  readonly tlsServerName?: string;
  /** A redirect then counts as a response outside 2xx: critical. */
  readonly disableRedirects?: boolean;
}

export const httpProbe: ProbeType<HttpProbe> = {
  kind: "http",
  field: "HTTP",
  options: ["method", "header", "body", "disableredirects", ...tlsOptions],
  read: (fields) => ({
    url: (fields.text("http") ?? "").trim(),
    ...withValue({
      method: fields.text("method"),
      headers: readHeaders(fields),
      body: fields.text("body"),
      tlsSkipVerify: fields.boolean("tlsskipverify"),
      tlsServerName: fields.text("tlsservername"),
      disableRedirects: fields.boolean("disableredirects"),
    }),
  }),
  problemOf: ({ url }) =>
    /^https?:$/.test(URL.parse(url)?.protocol ?? "") ? undefined : `its URL "${url}" is not http or https`,
  run: request,
};

/** Consul requires lists of values, but many clients send a single string. */
function readHeaders(fields: CheckFields): HttpProbe["headers"] {
  if (!fields.object("header")) return undefined;
  const headers = Object.entries(fields.value("header") as Readonly<Record<string, unknown>>);
  return Object.fromEntries(
    headers.map(([name, value]) => {
      const values: readonly unknown[] = Array.isArray(value) ? value : [value];
      if (!values.every((item) => typeof item === "string"))
        throw new FabricError("HEALTH_INVALID_CHECK", "Request decode failed: Header must hold strings");
      return [name, values];
    }),
  );
}

interface Hop {
  readonly url: URL;
  readonly method: string;
  readonly body: string | undefined;
  readonly headers: Readonly<Record<string, readonly string[]>>;
}

async function request(probe: HttpProbe, context: ProbeContext): Promise<ProbeResult> {
  const { limits, signal, timeoutMs } = context;
  const method = probe.method ?? "GET";
  const target = `HTTP ${method} ${probe.url}`;
  let hop: Hop = { url: new URL(probe.url), method, body: probe.body, headers: probe.headers ?? {} };
  try {
    for (let redirects = 0; ; redirects += 1) {
      const response = await send(probe, hop, context);
      const next = probe.disableRedirects ? undefined : redirectOf(hop, response);
      if (next && redirects >= limits.redirectsMax) {
        response.destroy();
        return { status: "critical", output: `${target}: stopped after ${redirects} redirects` };
      }
      if (!next) {
        const code = response.statusCode ?? 0;
        const body = await readStart(response, limits.outputMaxBytes);
        const output = `${target}: ${code} ${STATUS_CODES[code] ?? ""} Output: ${body}`;
        return { status: statusOf(code), output: clipText(output, limits.outputMaxBytes) };
      }
      response.destroy();
      hop = next;
    }
  } catch (error) {
    const text = signal.aborted ? `no answer within ${formatDuration(timeoutMs)}` : errorText(error as Error);
    return { status: "critical", output: clipText(`${target}: ${text}`, limits.outputMaxBytes) };
  }
}

function statusOf(code: number): ProbeResult["status"] {
  if (code >= 200 && code <= 299) return "passing";
  return code === 429 ? "warning" : "critical";
}

async function send(probe: HttpProbe, hop: Hop, context: ProbeContext): Promise<IncomingMessage> {
  const headers: Record<string, string | string[]> = {
    "user-agent": "Heddle Health Check",
    accept: "text/plain, text/*, */*",
  };
  for (const [name, values] of Object.entries(hop.headers)) {
    headers[name.toLowerCase()] = values.length === 1 ? (values[0] ?? "") : [...values];
  }
  if (hop.body !== undefined) headers["content-length"] = String(Buffer.byteLength(hop.body));
  const { url, method } = hop;
  const tls = url.protocol === "https:";
  const host = url.hostname.replace(/^\[(.*)\]$/, "$1");
  const { tlsSkipVerify, tlsServerName } = probe;
  const target = {
    host,
    port: Number(url.port || (tls ? 443 : 80)),
    tls,
    ...(tlsSkipVerify !== undefined && { tlsSkipVerify }),
    ...(tlsServerName !== undefined && { tlsServerName }),
  };
  const socket = await openConnection(target, context, ["http/1.1"]);
  return new Promise((resolve, reject) => {
    const options = { method, headers, signal: context.signal, createConnection: () => socket };
    const outgoing = (tls ? requestHttps : requestHttp)(url, options, resolve);
    outgoing.on("error", reject);
    outgoing.on("close", () =>
      reject(new FabricError("HEALTH_PROBE_FAILED", "connection closed without an answer")),
    );
    outgoing.end(hop.body);
  });
}

function redirectOf(hop: Hop, response: IncomingMessage): Hop | undefined {
  const code = response.statusCode ?? 0;
  const { location } = response.headers;
  if (location === undefined || ![301, 302, 303, 307, 308].includes(code)) return undefined;
  if (!URL.canParse(location, hop.url.href)) return undefined;
  const url = new URL(location, hop.url);
  if (url.protocol !== "http:" && url.protocol !== "https:") return undefined;
  const repeated = code === 307 || code === 308;
  const method = repeated || hop.method === "HEAD" ? hop.method : "GET";
  return { url, method, body: repeated ? hop.body : undefined, headers: headersFor(url, hop, location) };
}

function headersFor(url: URL, from: Hop, location: string): Hop["headers"] {
  const givesUpTls = from.url.protocol === "https:" && url.protocol === "http:";
  if (url.hostname !== from.url.hostname || givesUpTls) return {};
  const isRelative = !URL.canParse(location) && !location.startsWith("//");
  const kept = Object.entries(from.headers).filter(([name]) => isRelative || name.toLowerCase() !== "host");
  return Object.fromEntries(kept);
}

async function readStart(response: IncomingMessage, maxBytes: number): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of response) {
    chunks.push(chunk as Buffer);
    length += (chunk as Buffer).length;
    if (length >= maxBytes) break;
  }
  return Buffer.concat(chunks).toString("utf8");
}

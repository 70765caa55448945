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
import { openConnection } from "./connection.ts";
import {
  type CheckFields,
  type ProbeContext,
  type ProbeResult,
  type ProbeType,
  probeFailed,
  type Timing,
  withValue,
} from "./probe.ts";
import { destroy } from "./probe-scope.ts";
import { hostFlaw, targetProblem, tlsOptions } from "./target.ts";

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
  flawOf: (probe) => urlFlaw(probe) ?? methodFlaw(probe) ?? headerFlaw(probe),
  subjectOf: ({ method = "GET", url }) => `HTTP ${method} ${url}`,
  run: request,
};

/** RFC 9110 section 5.6.2. */
const token = /^[\w!#$%&'*+.^`|~-]+$/;
/** RFC 9110 section 5.5. */
const fieldValue = /^[\t\x20-\x7e\x80-\xff]*$/;

function urlFlaw(probe: HttpProbe): string | undefined {
  const url = new URL(probe.url);
  try {
    decodeURIComponent(`${url.username}:${url.password}`);
  } catch {
    return "the user or password in its URL has a % that encodes nothing; write it as %25";
  }
  const target = targetOf(probe, url);
  return targetProblem(target) ?? hostFlaw(target);
}

function methodFlaw({ method = "GET" }: HttpProbe): string | undefined {
  if (method.toUpperCase() === "CONNECT") return "its method CONNECT opens a tunnel, and gets no response";
  return token.test(method) ? undefined : `its method ${JSON.stringify(method)} is not valid in HTTP`;
}

/** Omits the value, which may be a secret. */
function headerFlaw({ headers = {} }: HttpProbe): string | undefined {
  for (const [name, values] of Object.entries(headers)) {
    if (!token.test(name)) return `its header name ${JSON.stringify(name)} is not valid in HTTP`;
    if (name.toLowerCase() === "trailer")
      return "its header Trailer announces fields that a check never sends";
    if (!values.every((value) => fieldValue.test(value)))
      return `its header ${name} has a line end, a control character or a character outside of Latin-1`;
  }
  return undefined;
}

function targetOf({ tlsSkipVerify, tlsServerName }: HttpProbe, url: URL) {
  const tls = url.protocol === "https:";
  const host = url.hostname.replace(/^\[(.*)\]$/, "$1");
  const port = Number(url.port || (tls ? 443 : 80));
  return { host, port, tls, ...withValue({ tlsSkipVerify, tlsServerName }) };
}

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
  const { limits } = context;
  const { method = "GET", body, headers = {} } = probe;
  let hop: Hop = { url: new URL(probe.url), method, body, headers };
  for (let redirects = 0; ; redirects += 1) {
    const response = await send(probe, hop, context);
    const next = probe.disableRedirects ? undefined : redirectOf(hop, response);
    if (!next) {
      const code = response.statusCode ?? 0;
      const start = await readStart(response, limits.outputMaxBytes);
      return { status: statusOf(code), output: `${code} ${STATUS_CODES[code] ?? ""} Output: ${start}` };
    }
    if (redirects >= limits.redirectsMax) throw probeFailed(`stopped after ${redirects} redirects`);
    response.destroy();
    hop = next;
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
  const { scope } = context;
  const target = targetOf(probe, url);
  const socket = await openConnection(target, context, ["http/1.1"]);
  return new Promise((resolve, reject) => {
    const options = { method, headers, createConnection: () => socket };
    const outgoing = scope.own((target.tls ? requestHttps : requestHttp)(url, options), destroy);
    outgoing.on("response", (response) => resolve(scope.own(response, destroy)));
    outgoing.on("error", reject);
    outgoing.on("close", () => reject(probeFailed("connection closed without an answer")));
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

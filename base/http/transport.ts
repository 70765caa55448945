/**
 * Sends the requests of every HTTP client but the health probe, over TCP, TLS or a Unix socket. It follows no redirect, and repeats no request.
 * Each client turns the failures into errors of its own.
 *
 * undici is not used. A command may take three starts of Node, and undici alone takes more than one (85 ms). It also adds 4.8 MiB
 * to an idle agent of 40 MiB, which may grow by a tenth. Node's `fetch` is undici too, and takes no authority per request.
 */
import type { Agent, IncomingMessage } from "node:http";
import type { AgentOptions, RequestOptions } from "node:https";
import { pipeline } from "node:stream/promises";
import { urlToHttpOptions } from "node:url";
import { tlsTrust } from "../files/index.ts";
import { formatDuration } from "../text/index.ts";

type NodeOptions = { readonly [Name in keyof RequestOptions]?: RequestOptions[Name] | undefined };

export interface HttpRequest extends NodeOptions {
  /** Supplies the protocol, the host, the port and the path, unless they are given. */
  readonly url?: string;
  /** PEM. Default: the authorities of the host. */
  readonly ca?: string | Buffer | undefined;
  readonly body?: string | Uint8Array | AsyncIterable<Uint8Array> | undefined;
  /** Limit for the request with its whole response. */
  readonly timeoutMs?: number;
  /** Limit for each period without traffic. */
  readonly silenceMs?: number;
}

export class HttpTimeout extends Error {
  constructor(limitMs: number) {
    super(`no response within ${formatDuration(limitMs)}`);
  }
}

/** Resolves when the headers of the response have arrived. @throws HttpTimeout, Node's errors */
export function sendRequest(request: HttpRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const { url, body, timeoutMs, silenceMs, ...given } = request;
    const options = { ...(url !== undefined && urlToHttpOptions(new URL(url))), ...given } as RequestOptions;
    const isTls = options.protocol === "https:";
    const trust = isTls && request.rejectUnauthorized !== false && tlsTrust(request.ca);
    let response: IncomingMessage | undefined;
    const outgoing = moduleOf(isTls).request({ ...options, ...trust }, (begun) => {
      response = begun;
      resolve(begun);
    });
    outgoing.on("error", reject);
    if (timeoutMs !== undefined) {
      const timer = setTimeout(() => (response ?? outgoing).destroy(new HttpTimeout(timeoutMs)), timeoutMs);
      outgoing.once("close", () => clearTimeout(timer));
    }
    if (silenceMs !== undefined)
      outgoing.setTimeout(silenceMs, () => outgoing.destroy(new HttpTimeout(silenceMs)));
    if (typeof body === "object" && Symbol.asyncIterator in body) pipeline(body, outgoing).catch(reject);
    else outgoing.end(body);
  });
}

/** For a peer whose responses need no limit; otherwise see `readAtMost`. */
export async function readBody(response: IncomingMessage): Promise<Buffer> {
  return Buffer.concat(await response.toArray());
}

/** Returns the `agent` of requests that reuse their connections. */
export function connectionPool(isTls: boolean, options: AgentOptions = {}): Agent {
  return new (moduleOf(isTls).Agent)({ keepAlive: true, ...options });
}

/** Most commands need no TLS. An `import` of either module would also load undici. */
function moduleOf(isTls: boolean) {
  return isTls ? process.getBuiltinModule("node:https") : process.getBuiltinModule("node:http");
}

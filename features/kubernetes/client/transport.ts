/**
 * HTTPS requests to one API server. Connections are reused, and TCP keep-alive ends those whose peer has vanished. Every
 * failure becomes a FabricError that names the fix. Redirects are not followed, so a token reaches no other host.
 *
 * After a 429 with `Retry-After`, requests for that path wait. Other paths go on, because the API server also answers so
 * while the cache of a single resource starts. A watch waits too, since it lists before it continues.
 */
import type { Agent, IncomingMessage } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { FabricError, type Fault, isFabricError, messageOf } from "../../../base/errors/index.ts";
import { printable } from "../../../base/files/index.ts";
import { connectionPool, HttpTimeout, sendRequest } from "../../../base/http/index.ts";
import { formatDuration, linesOf, parseJson, readAtMost } from "../../../base/text/index.ts";
import type { CredentialSource } from "./credentials.ts";
import type { KubernetesLimits } from "./limits.ts";

export interface ApiRequest {
  /** Starts the message of an error, for example `list pods`. */
  readonly action: string;
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /** For the request with its whole response. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** Idle time before the first keep-alive probe. Node then sends ten, one per second. */
const keepAliveMs = 5000;
/** Below the idle timeouts of load balancers, so that a connection is not closed at the moment of its reuse. */
const idleMs = 20_000;
const checkServer = "check the API server and the network to it";

export class Transport {
  readonly #credentials: CredentialSource;
  readonly #bytesMax: number;
  readonly #retryAfterMaxMs: number;
  /** By path without its query: the time, of `performance.now()`, before which no request is sent. */
  readonly #heldUntilMs = new Map<string, number>();
  readonly #requests: Agent;
  /** Separate, because watches would occupy the connections of requests. */
  readonly #streams = connectionPool(true, { timeout: idleMs });

  constructor(credentials: CredentialSource, limits: KubernetesLimits) {
    this.#credentials = credentials;
    this.#bytesMax = limits.apiResponseBytesMax;
    this.#retryAfterMaxMs = limits.retryAfterMaxMs;
    this.#requests = connectionPool(true, { timeout: idleMs, maxSockets: limits.apiRequestsMax });
  }

  /** Returns the JSON of the response. @throws every KUBERNETES_ code, FILES_READ_FAILED */
  async json(request: ApiRequest): Promise<unknown> {
    const waitMs = (this.#heldUntilMs.get(pathOf(request)) ?? 0) - performance.now();
    // An aborted request fails in the exchange, as any other.
    if (waitMs > 0) await sleep(waitMs, undefined, { signal: request.signal }).catch(() => undefined);
    return this.#exchange(request, this.#requests, async (response) =>
      documentOf(request, await this.#body(request, response)),
    );
  }

  /** Passes on the JSON of each line, and resolves at the end of the response. @throws as `json`, and the errors of `onLine` */
  lines(request: ApiRequest, onOpen: () => void, onLine: (line: unknown) => void): Promise<void> {
    return this.#exchange(request, this.#streams, async (response) => {
      onOpen();
      const onPending = (bytes: number) => {
        if (bytes > this.#bytesMax) this.#refuseSize(request);
      };
      for await (const line of linesOf(response, onPending)) onLine(documentOf(request, line));
    });
  }

  close(): void {
    this.#requests.destroy();
    this.#streams.destroy();
  }

  async #exchange<T>(
    request: ApiRequest,
    agent: Agent,
    read: (response: IncomingMessage) => Promise<T>,
  ): Promise<T> {
    const { action, path, timeoutMs, ...rest } = request;
    const { server, serverName: servername, authority: ca, token, cert, key } = this.#credentials();
    const headers = {
      Accept: "application/json",
      "User-Agent": "heddle",
      ...(token !== undefined && { Authorization: `Bearer ${token}` }),
      ...request.headers,
    };
    try {
      const tls = { ca, cert, key, servername };
      const response = await sendRequest({ ...rest, ...tls, url: server + path, agent, headers, timeoutMs });
      response.socket.setKeepAlive(true, keepAliveMs);
      const { statusCode = 0 } = response;
      if (statusCode >= 200 && statusCode < 300) return await read(response);
      if (statusCode === 429) this.#hold(request, Number(response.headers["retry-after"]));
      throw refusal(action, statusCode, parseJson(await this.#body(request, response)));
    } catch (cause) {
      if (isFabricError(cause)) throw cause;
      const why =
        cause instanceof HttpTimeout
          ? { summary: `did not respond within ${formatDuration(timeoutMs)}`, fix: checkServer }
          : connectionFailure(cause);
      throw new FabricError("KUBERNETES_UNAVAILABLE", `${action}: ${server} ${why.summary}`, {
        fix: why.fix,
        cause,
      });
    }
  }

  /** The API server sends seconds, never a date. */
  #hold(request: ApiRequest, seconds: number): void {
    const nowMs = performance.now();
    for (const [path, untilMs] of this.#heldUntilMs) if (untilMs <= nowMs) this.#heldUntilMs.delete(path);
    if (seconds > 0)
      this.#heldUntilMs.set(pathOf(request), nowMs + Math.min(seconds * 1000, this.#retryAfterMaxMs));
  }

  async #body(request: ApiRequest, response: IncomingMessage): Promise<Buffer> {
    return (await readAtMost(response, this.#bytesMax)) ?? this.#refuseSize(request);
  }

  #refuseSize({ action }: ApiRequest): never {
    throw unexpected(action, `more than ${this.#bytesMax} bytes`);
  }
}

function pathOf({ path }: ApiRequest): string {
  return path.replace(/\?.*/s, "");
}

function connectionFailure(cause: unknown): Fault {
  const { code = "" } = cause as NodeJS.ErrnoException;
  // The failures of a name's several addresses come without a message.
  const reason = printable(messageOf(cause) || code);
  return /CERT|SIGNATURE/.test(code)
    ? { summary: `is not trusted (${reason})`, fix: "check the address and the certificate authority" }
    : { summary: `is unreachable (${reason})`, fix: checkServer };
}

function documentOf({ action }: ApiRequest, bytes: Buffer): unknown {
  const document = parseJson(bytes);
  if (document === undefined) throw unexpected(action, "no JSON");
  return document;
}

export function unexpected(action: string, what: string): FabricError {
  return new FabricError("KUBERNETES_REQUEST_FAILED", `${action}: the response has ${what}`, {
    fix: "check that the address is that of an API server",
  });
}

/** Returns the error for an HTTP status, or for the code of an ERROR event. `body` is a Status object, if any. */
export function refusal(action: string, status: number, body: unknown): FabricError {
  const { message } = (body ?? {}) as { readonly message?: unknown };
  const reason = typeof message === "string" && message ? printable(message) : `status ${status}`;
  const error = (code: FabricError["code"], text: string, fix?: string) =>
    new FabricError(code, `${action}: ${text}`, { fix, details: { status } });
  if (status === 401)
    return error("KUBERNETES_FORBIDDEN", "the API server rejects the token or certificate", "replace it");
  if (status === 403) return error("KUBERNETES_FORBIDDEN", reason, "grant this permission");
  if (status === 404) return error("KUBERNETES_NOT_FOUND", reason);
  if (status === 409) return error("KUBERNETES_CONFLICT", reason);
  if (status === 429 || status >= 500)
    return error("KUBERNETES_UNAVAILABLE", reason, "check the API server and its etcd");
  return error("KUBERNETES_REQUEST_FAILED", reason);
}

/**
 * Typed client of the HTTP API, for the command line and for tests. Uses one connection per request, over TCP, TLS or
 * a unix socket, with a time limit. Errors are FabricErrors; those of `/v1/heddle/` keep the server's code.
 */

import type { IncomingMessage } from "node:http";
import { FabricError, isErrorCode, messageOf } from "../../base/errors/index.ts";
import { type HttpRequest, HttpTimeout, readBody, sendRequest } from "../../base/http/index.ts";
import { formatDuration, shellWord } from "../../base/text/index.ts";
import type { NetworkChanges, NetworkRecord, NetworkSpec } from "../../ipam/index.ts";
import type { ConsulRoots } from "../consul/routes/connect-ca.ts";
import type {
  AuthorityStatus,
  CountedPool,
  JoinTokenInfo,
  NewJoinToken,
  ProcessStatus,
  RecoveryReport,
  TrustBackend,
} from "../heddle/fabric-backend.ts";
import type { NamedLease } from "../heddle/lease-shapes.ts";
import type { FabricNode } from "../heddle/shapes.ts";
import type { HttpAddress } from "../http/http-server.ts";

/** Time that commands wait for a response. */
export const clientTimeoutMs = 30_000;

/** Consul's routes, and those of Heddle that have the same data. Networks, nodes and the status have no namespace in Consul. */
const scopedPaths =
  /^\/v1\/(?!heddle\/)|^\/v1\/heddle\/(?:kv|history|watch|discover|checks|explain|plan|apply|sets|declaration)\b/;

/** Every process of every release has this route, and Consul lacks it. */
const statusPath = "/v1/heddle/status";

export interface ClientResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body: Buffer;
}

/** All values are PEM. The defaults are the authorities of the host, and the address as server name. */
export interface ClientTls {
  readonly authority?: string;
  readonly cert?: string;
  readonly key?: string;
  /** Expected name in the certificate, also sent as SNI (RFC 6066 section 3). */
  readonly serverName?: string;
  /** False: accepts any certificate. */
  readonly verify?: boolean;
}

/** A `tls` address needs `ClientTls`. */
export type ApiAddress = HttpAddress | { readonly kind: "tls"; readonly host: string; readonly port: number };

export interface ApiClientOptions {
  readonly timeoutMs?: number;
  readonly token?: string;
  readonly tls?: ClientTls;
  /** Adds `?stale` to every GET. */
  readonly stale?: boolean;
  /** Consul's `ns` and `partition`, as the text of a query. It is added to the requests about keys, services and tokens. */
  readonly scope?: string;
  /** Called for each response that lacks entries because of the token's rights. */
  readonly onFiltered?: () => void;
  /** The variable of Consul that named the address. It may be meant for Consul itself, which then gets no request. */
  readonly addressVariable?: string;
}

export class ApiClient {
  readonly #address: ApiAddress;
  readonly #timeoutMs: number;
  readonly #token: string | undefined;
  readonly #tls: ClientTls;
  readonly #isStale: boolean;
  readonly #scope: string;
  readonly #onFiltered: (() => void) | undefined;
  readonly #addressVariable: string | undefined;
  #isHeddle = false;

  constructor(address: ApiAddress, options: ApiClientOptions = {}) {
    this.#token = options.token;
    this.#address = address;
    this.#timeoutMs = options.timeoutMs ?? clientTimeoutMs;
    this.#tls = options.tls ?? {};
    this.#isStale = options.stale ?? false;
    this.#scope = options.scope ?? "";
    this.#onFiltered = options.onFiltered;
    this.#addressVariable = options.addressVariable;
  }

  status(): Promise<ProcessStatus> {
    return this.json("GET", statusPath);
  }

  leases(): Promise<readonly NamedLease[]> {
    return this.json("GET", "/v1/heddle/leases");
  }

  purgePlan(): Promise<readonly string[]> {
    return this.json("GET", "/v1/heddle/purge-plan");
  }

  networks(): Promise<readonly NetworkRecord[]> {
    return this.json("GET", "/v1/heddle/networks");
  }

  /** The server draws the pools that the spec lacks. */
  createNetwork({ pools, ...spec }: NetworkSpec): Promise<NetworkRecord> {
    return this.json("POST", "/v1/heddle/networks", { ...spec, ...(pools.length > 0 && { pools }) });
  }

  updateNetwork(name: string, changes: NetworkChanges): Promise<NetworkRecord> {
    return this.json("PUT", `/v1/heddle/networks/${encodeURIComponent(name)}`, changes);
  }

  async deleteNetwork(name: string, options: { readonly force?: boolean } = {}): Promise<void> {
    await this.send(
      "DELETE",
      `/v1/heddle/networks/${encodeURIComponent(name)}${options.force ? "?force" : ""}`,
    );
  }

  poolUse(network?: string): Promise<readonly CountedPool[]> {
    return this.json("GET", `/v1/heddle/ipam${network ? `?network=${encodeURIComponent(network)}` : ""}`);
  }

  nodes(): Promise<readonly FabricNode[]> {
    return this.json("GET", "/v1/heddle/nodes");
  }

  async forgetNode(name: string, options: { readonly force?: boolean } = {}): Promise<void> {
    await this.send("DELETE", `/v1/heddle/nodes/${encodeURIComponent(name)}${options.force ? "?force" : ""}`);
  }

  authorities(): Promise<ConsulRoots> {
    return this.json("GET", "/v1/connect/ca/roots");
  }

  recovery(): Promise<RecoveryReport> {
    return this.json("GET", "/v1/heddle/recovery");
  }

  finishRecovery(gone: readonly string[]): Promise<RecoveryReport> {
    return this.json("POST", "/v1/heddle/recovery", { gone });
  }

  async cancelRecovery(gone: readonly string[] = []): Promise<void> {
    const query = gone.length > 0 ? `?gone=${encodeURIComponent(gone.join(","))}` : "";
    await this.send("DELETE", `/v1/heddle/recovery${query}`);
  }

  authorityStatus(): Promise<AuthorityStatus> {
    return this.json("GET", "/v1/heddle/authority");
  }

  async rotateAuthority(): Promise<void> {
    await this.send("POST", "/v1/heddle/authority/rotation");
  }

  resetAuthority(): Promise<NewJoinToken> {
    return this.json("POST", "/v1/heddle/authority/reset");
  }

  createToken(spec: Parameters<TrustBackend["createToken"]>[0]): Promise<NewJoinToken> {
    return this.json("POST", "/v1/heddle/tokens", spec);
  }

  tokens(): Promise<readonly JoinTokenInfo[]> {
    return this.json("GET", "/v1/heddle/tokens");
  }

  async removeToken(id: string): Promise<void> {
    await this.send("DELETE", `/v1/heddle/tokens/${encodeURIComponent(id)}`);
  }

  async revokeNode(node: string): Promise<void> {
    await this.send("POST", "/v1/heddle/revocations", JSON.stringify({ node }));
  }

  /** Returns undefined if the key does not exist. */
  async kvGet(key: string): Promise<Buffer | undefined> {
    return (await this.find("GET", `/v1/kv/${encodeURIComponent(key)}?raw`))?.body;
  }

  /** Returns false if `cas` did not match. */
  async kvPut(
    key: string,
    value: Uint8Array | string,
    options: { readonly cas?: number } = {},
  ): Promise<boolean> {
    const cas = options.cas === undefined ? "" : `?cas=${options.cas}`;
    const response = await this.exchange("PUT", `/v1/kv/${encodeURIComponent(key)}${cas}`, value);
    return assertDone(response).body.toString() === "true";
  }

  async kvDelete(key: string, options: { readonly recurse?: boolean } = {}): Promise<void> {
    await this.send("DELETE", `/v1/kv/${encodeURIComponent(key)}${options.recurse ? "?recurse" : ""}`);
  }

  async kvKeys(prefix = ""): Promise<readonly string[]> {
    const response = await this.find("GET", `/v1/kv/${encodeURIComponent(prefix)}?keys`);
    return response ? parse(response) : [];
  }

  /** Returns the JSON response. @throws API_UNREACHABLE, API_TIMEOUT, API_RESPONSE, the server's code */
  async json<T>(method: string, path: string, body?: unknown): Promise<T> {
    return parse<T>(await this.send(method, path, body === undefined ? undefined : JSON.stringify(body)));
  }

  /** Like `json`, for responses without JSON. */
  async send(method: string, path: string, body?: Uint8Array | string): Promise<ClientResponse> {
    return assertDone(await this.exchange(method, path, body));
  }

  /** Like `send`, but returns undefined if the item does not exist. */
  async find(method: string, path: string, body?: Uint8Array | string): Promise<ClientResponse | undefined> {
    const response = await this.exchange(method, path, body);
    return response.status === 404 ? undefined : assertDone(response);
  }

  /**
   * Streams a long response to `take`. The time limit applies only until the response starts. @throws
   * API_UNREACHABLE, API_TIMEOUT, the server's code
   */
  async download(path: string, take: (body: IncomingMessage) => Promise<void>): Promise<void> {
    const response = await this.#open("GET", path);
    if (response.statusCode === 200) return take(response);
    assertDone(await readResponse(response));
  }

  /** Sends a long body as a stream. @throws as download */
  async upload(method: string, path: string, body: AsyncIterable<Uint8Array>): Promise<ClientResponse> {
    return assertDone(await readResponse(await this.#open(method, path, body)));
  }

  /** Resolves when the response headers have arrived. The time limit applies to periods without traffic. */
  async #open(method: string, path: string, body?: AsyncIterable<Uint8Array>): Promise<IncomingMessage> {
    if (this.#addressVariable) await this.#assertHeddle();
    const request = { ...this.#request(method, path), body, silenceMs: this.#timeoutMs };
    return sendRequest(request).catch((cause: unknown) => this.#fail(method, path, cause));
  }

  #request(method: string, path: string, headers = {}): HttpRequest {
    const address = this.#address;
    const added = [
      this.#isStale && method === "GET" && "stale",
      scopedPaths.test(path) && this.#scope,
    ].filter(Boolean);
    const query = added.length > 0 ? `${path.includes("?") ? "&" : "?"}${added.join("&")}` : "";
    const token = this.#token && { "X-Consul-Token": this.#token };
    // Without a `servername`, Node compiles its pattern for IPv6 addresses, which takes a tenth of a command's time.
    const plain = {
      method,
      path: path + query,
      headers: { ...headers, ...token },
      agent: false,
      servername: "",
    };
    if (address.kind === "unix") return { ...plain, socketPath: address.path };
    const { kind, ...where } = address;
    if (kind === "tcp") return { ...plain, ...where };
    const { authority: ca, serverName: servername, verify = true, ...identity } = this.#tls;
    return {
      ...plain,
      ...where,
      ...identity,
      protocol: "https:",
      ca,
      servername,
      rejectUnauthorized: verify,
    };
  }

  #fail(method: string, path: string, cause: unknown): never {
    if (cause instanceof HttpTimeout) throw timedOut(method, path, this.#timeoutMs);
    throw cause instanceof FabricError ? cause : unreachable(this.#address, cause);
  }

  /** Returns every response, whatever its status. The signal ends the request. @throws API_UNREACHABLE, API_TIMEOUT, API_NOT_HEDDLE */
  async exchange(
    method: string,
    path: string,
    body?: Uint8Array | string,
    signal?: AbortSignal,
  ): Promise<ClientResponse> {
    if (this.#addressVariable) await this.#assertHeddle(signal);
    const response = await this.#exchange(method, path, body, signal);
    // Consul answers like a previous release that lacks the route, for which the advice is an upgrade.
    if (path.startsWith("/v1/heddle/") && isUnknownPath(response)) await this.#assertHeddle(signal);
    return response;
  }

  /** OPTIONS needs neither a token nor a server. @throws API_NOT_HEDDLE */
  async #assertHeddle(signal?: AbortSignal): Promise<void> {
    this.#isHeddle ||= !isUnknownPath(await this.#exchange("OPTIONS", statusPath, undefined, signal));
    if (!this.#isHeddle) throw notHeddle(this.#address, this.#addressVariable);
  }

  async #exchange(
    method: string,
    path: string,
    body: Uint8Array | string | undefined,
    signal: AbortSignal | undefined,
  ): Promise<ClientResponse> {
    const length = body === undefined ? {} : { "Content-Length": Buffer.byteLength(body) };
    const request = { ...this.#request(method, path, length), body, signal, timeoutMs: this.#timeoutMs };
    const response = await sendRequest(request)
      .then(readResponse)
      .catch((cause: unknown) => this.#fail(method, path, cause));
    if (isFiltered(response)) this.#onFiltered?.();
    return response;
  }
}

/** `http://HOST:PORT`, `https://HOST:PORT` or `unix:PATH`. @throws API_BAD_REQUEST */
export function parseApiAddress(text: string): ApiAddress {
  if (text.startsWith("unix:")) return { kind: "unix", path: text.slice("unix:".length) };
  const url = URL.parse(text);
  const isOrigin = url?.pathname === "/" && url.search === "";
  if (isOrigin && (url.protocol === "http:" || url.protocol === "https:")) {
    const host = url.hostname.replace(/^\[|\]$/g, "");
    return url.protocol === "http:"
      ? { kind: "tcp", host, port: Number(url.port || 80) }
      : { kind: "tls", host, port: Number(url.port || 443) };
  }
  throw new FabricError(
    "API_BAD_REQUEST",
    `use API address "${text}": the format is invalid; use http://HOST:PORT, https://HOST:PORT or unix:PATH`,
  );
}

function parse<T>(response: ClientResponse): T {
  try {
    return JSON.parse(response.body.toString()) as T;
  } catch (cause) {
    throw new FabricError(
      "API_RESPONSE",
      "read the API response: the response is not JSON; check that the address is Heddle's",
      { cause },
    );
  }
}

async function readResponse(response: IncomingMessage): Promise<ClientResponse> {
  return { status: response.statusCode ?? 0, headers: response.headers, body: await readBody(response) };
}

/** Returns a successful response. @throws API_RESPONSE, the server's code */
export function assertDone(response: ClientResponse): ClientResponse {
  if (response.status >= 200 && response.status < 300) return response;
  const text = response.body.toString();
  let failure: { code?: unknown; message?: unknown; details?: unknown } = {};
  if (text.startsWith("{")) failure = parse(response);
  const { code, message, details } = failure;
  if (isErrorCode(code) && typeof message === "string")
    throw new FabricError(code, message, {
      details: (details ?? {}) as Record<string, unknown>,
    });
  // Heddle's own client asks only for paths that its release has.
  const advice = text.startsWith("Invalid URL path")
    ? "; the agent or its server runs an earlier release, upgrade it"
    : "";
  throw new FabricError(
    "API_RESPONSE",
    `the API returned status ${response.status}: ${text.slice(0, 500)}${advice}`,
    {
      details: { status: response.status },
    },
  );
}

/** Early releases of Consul send no text. A proxy that passes only some routes sends its own. */
function isUnknownPath({ status, body }: ClientResponse): boolean {
  return status === 404 && (body.length === 0 || body.toString().startsWith("Invalid URL path"));
}

function notHeddle(address: ApiAddress, variable: string | undefined): FabricError {
  const where = `${placeOf(address)}${variable ? `, which ${variable} names` : ""}`;
  return new FabricError("API_NOT_HEDDLE", `use the API at ${where}: it is Consul's, not Heddle's`, {
    fix: variable
      ? `run \`unset ${shellWord(variable)}\`, or choose the address with --http`
      : "use Heddle's address",
  });
}

function placeOf(address: ApiAddress): string {
  return address.kind === "unix" ? address.path : `${address.host}:${address.port}`;
}

function unreachable(address: ApiAddress, cause: unknown): FabricError {
  const where = placeOf(address);
  const errno = (cause as NodeJS.ErrnoException | undefined)?.code ?? "";
  const why = errno === "" || isTlsFailure(errno) ? messageOf(cause) : errno;
  return new FabricError(
    "API_UNREACHABLE",
    `reach the API at ${where}: ${why}; ${adviceOn(address, errno)}`,
    {
      cause,
      details: { address: where, errno },
    },
  );
}

/** Whether the code is from OpenSSL's certificate verification (x509_vfy), the OpenSSL library, or Node's check of the name. */
function isTlsFailure(errno: string): boolean {
  return /^(?:ERR_(?:TLS|SSL|OSSL)|CERT_|UNABLE_TO_|SELF_SIGNED_|DEPTH_ZERO_|EPROTO)/.test(errno);
}

function adviceOn({ kind }: ApiAddress, errno: string): string {
  if (errno === "EACCES") return "run the command as root, or with a token and --http http://127.0.0.1:8500";
  if (kind === "tls" && isTlsFailure(errno))
    return "set the CA with --ca-file (`heddle ca show` prints the fabric's), and the name in the certificate with --tls-server-name";
  if (kind === "tls" && errno === "ECONNRESET")
    return "check that the server uses HTTPS, and whether it requires a client certificate (--client-cert)";
  return "if Heddle is not running, start its systemd units or the command that ran here before; on a new machine, run `heddle init` or `heddle join`";
}

function timedOut(method: string, path: string, timeoutMs: number): FabricError {
  return new FabricError(
    "API_TIMEOUT",
    `${method} ${path}: no response within ${formatDuration(timeoutMs)}; try again, or check \`heddle status\``,
    {
      details: { timeoutMs },
    },
  );
}

/** Whether the response lacks entries because of the token's rights. */
export function isFiltered({ headers }: Pick<ClientResponse, "headers">): boolean {
  return headers["x-consul-results-filtered-by-acls"] === "true";
}

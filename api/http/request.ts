/**
 * Requests and responses independent of the transport. The HTTP listener creates them from a socket, and an agent
 * forwards them to its server over the control stream.
 */
import type { Socket } from "node:net";

/** Parts of a body, produced only as fast as they are read. Ending the iteration ends the source. */
export type ByteStream = AsyncIterable<Uint8Array>;

export interface ApiRequest {
  /** Upper case. */
  readonly method: string;
  /** Path and query as received, still percent-encoded. */
  readonly target: string;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body: Uint8Array;
  /**
   * Replaces `body`, which is then empty, if `isUpload` returns true, or for a long body where `takesLongBody` does. Handlers read it to the end or answer without
   * it.
   */
  readonly upload?: ByteStream | undefined;
  /** Aborts when the client no longer waits for the answer. */
  readonly signal?: AbortSignal | undefined;
  /** Address of the client. */
  readonly remote?: string | undefined;
  /** Known only as the listener passes the request on. */
  readonly connection?:
    | Pick<Socket, "localAddress" | "localPort" | "remoteAddress" | "remotePort">
    | undefined;
  /** Name of the node whose agent received the request. */
  readonly node?: string | undefined;
  /** Lets an agent return the forwarded answer as a stream, because it may be long. */
  readonly wantsStream?: boolean | undefined;
}

type Change = Partial<Pick<ApiRequest, "target" | "headers" | "body" | "signal" | "wantsStream">>;

/** Returns the same request with some fields replaced. Spreading would lose its signal, which is created on demand. */
export function changed(request: ApiRequest, change: Change): ApiRequest {
  return new ChangedRequest(request, change);
}

class ChangedRequest implements ApiRequest {
  readonly method: string;
  readonly target: string;
  readonly headers: ApiRequest["headers"];
  readonly body: Uint8Array;
  readonly upload: ByteStream | undefined;
  readonly remote: string | undefined;
  readonly node: string | undefined;
  readonly wantsStream: boolean | undefined;
  readonly #signalOwner: Pick<ApiRequest, "signal">;

  constructor(request: ApiRequest, change: Change) {
    this.method = request.method;
    this.target = change.target ?? request.target;
    this.headers = change.headers ?? request.headers;
    this.body = change.body ?? request.body;
    this.upload = request.upload;
    this.remote = request.remote;
    this.node = request.node;
    this.wantsStream = change.wantsStream ?? request.wantsStream;
    this.#signalOwner = change.signal ? change : request;
  }

  get signal(): AbortSignal | undefined {
    return this.#signalOwner.signal;
  }
}

export interface ApiResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** A stream if `isStreamed` returns true, or for a long list. Bytes may be shared with other responses. */
  readonly body: string | Uint8Array | ByteStream;
}

/** Whether only the handler limits the size of the request's body. */
export function isUpload({ method, target }: Pick<ApiRequest, "method" | "target">): boolean {
  return method === "PUT" && ["/v1/snapshot", "/v1/heddle/restore"].includes(pathOf(target));
}

/** Whether a body above the listener's limit is passed on as an upload. Its operation then has `longBodyBytesMax`. */
export function takesLongBody({ method, target }: Pick<ApiRequest, "method" | "target">): boolean {
  return method === "POST" && ["/v1/heddle/plan", "/v1/heddle/apply"].includes(pathOf(target));
}

/** Returns the body of an upload. A caller in this process may pass it in one piece. */
export function uploadedBytes({ upload, body }: Pick<ApiRequest, "upload" | "body">): ByteStream {
  async function* whole() {
    yield body;
  }
  return upload ?? whole();
}

/** Whether the request or its answer can only be forwarded as a stream. */
export function isStreamed(request: Pick<ApiRequest, "method" | "target">): boolean {
  if (isUpload(request)) return true;
  const path = pathOf(request.target);
  const downloads = ["/v1/snapshot", "/v1/heddle/backup"];
  return request.method === "GET" && (downloads.includes(path) || path.startsWith("/v1/heddle/watch/"));
}

export function isByteStream(body: ApiResponse["body"]): body is ByteStream {
  return typeof body !== "string" && !(body instanceof Uint8Array);
}

export function pathOf(target: string): string {
  const mark = target.indexOf("?");
  return mark < 0 ? target : target.slice(0, mark);
}

export type ApiHandler = (request: ApiRequest) => Promise<ApiResponse>;

const textHeaders = { "Content-Type": "text/plain; charset=utf-8" };

/** `json` is already encoded. */
export function jsonText(
  json: ApiResponse["body"],
  headers: Readonly<Record<string, string>> = {},
  status = 200,
): ApiResponse {
  return { status, headers: { "Content-Type": "application/json", ...headers }, body: json };
}

/** Consul's errors are plain text without a newline. */
export function plainText(
  status: number,
  body: string,
  headers: Readonly<Record<string, string>> = {},
): ApiResponse {
  return { status, headers: { ...textHeaders, ...headers }, body };
}

export function empty(status = 200, headers: Readonly<Record<string, string>> = {}): ApiResponse {
  return { status, headers, body: "" };
}

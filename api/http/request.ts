/**
 * Requests and responses independent of the transport. The HTTP listener creates them from a socket, and an agent
 * forwards them to its server over the control stream.
 */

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
   * Replaces `body`, which is then empty, if `isUpload` returns true. Handlers read it to the end or answer without
   * it.
   */
  readonly upload?: ByteStream;
  /** Aborts when the client no longer waits for the answer. */
  readonly signal?: AbortSignal;
  /** Address of the client. */
  readonly remote?: string;
  /** Name of the node whose agent received the request. */
  readonly node?: string;
  /** Asks an agent to forward the request as a stream, because the answer may be long. */
  readonly wantsStream?: boolean;
}

/**
 * Returns the same request with some fields replaced. Spreading would not copy the listener's lazily created
 * properties.
 */
export function changed(
  request: ApiRequest,
  change: Partial<Pick<ApiRequest, "target" | "body" | "signal" | "wantsStream">>,
): ApiRequest {
  const { method, target, headers, body, signal, remote, node } = request;
  return {
    method,
    target,
    headers,
    body,
    ...(signal && { signal }),
    ...(remote !== undefined && { remote }),
    ...(node !== undefined && { node }),
    ...change,
  };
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

/** Returns the body of an upload. An agent of an earlier release may have forwarded it in one piece. */
export function uploadedBytes({ upload, body }: Pick<ApiRequest, "upload" | "body">): ByteStream {
  async function* whole() {
    yield body;
  }
  return upload ?? whole();
}

/** Whether an agent forwards the request and its answer as streams. */
export function isStreamed(request: Pick<ApiRequest, "method" | "target" | "wantsStream">): boolean {
  if (request.wantsStream || isUpload(request)) return true;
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

const jsonHeaders = { "Content-Type": "application/json" };
const textHeaders = { "Content-Type": "text/plain; charset=utf-8" };

/** `json` is already encoded. */
export function jsonText(
  json: ApiResponse["body"],
  headers: Readonly<Record<string, string>> = {},
  status = 200,
): ApiResponse {
  return { status, headers: { ...jsonHeaders, ...headers }, body: json };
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

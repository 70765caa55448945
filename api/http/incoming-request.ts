/**
 * A request of node:http as the API's handler receives it. The signal that tells of a client that leaves is created
 * on demand, because it costs more than the rest of a request.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { FabricError } from "../../base/errors/index.ts";
import type { ApiRequest, ByteStream } from "./request.ts";

export const noBody = new Uint8Array(0);

/** Requests whose handler wants to know when it need not answer any more. */
export interface Departures {
  /** Set when the listener closes. */
  readonly closing: FabricError | undefined;
  readonly waiting: Set<AbortController>;
}

export class IncomingRequest implements ApiRequest {
  readonly method: string;
  readonly target: string;
  readonly headers: ApiRequest["headers"];
  readonly body: Uint8Array;
  readonly upload?: ByteStream;
  readonly #response: ServerResponse;
  readonly #departures: Departures;
  #signal: AbortSignal | undefined;

  constructor(
    message: IncomingMessage,
    response: ServerResponse,
    departures: Departures,
    body: Uint8Array | ByteStream,
  ) {
    const { method = "GET", url = "/", headers } = message;
    this.method = method;
    this.target = url;
    this.headers = headers;
    this.#response = response;
    this.#departures = departures;
    if (body instanceof Uint8Array) this.body = body;
    else {
      this.body = noBody;
      this.upload = body;
    }
    if (url.startsWith("/")) return;
    // An absolute target has priority over the header Host (RFC 9112 section 3.2.2).
    const [prefix, host] = /^https?:\/\/([^/?#]+)(?:\/|(?=\?)|$)/i.exec(url) ?? [];
    if (prefix === undefined) return;
    this.target = `/${url.slice(prefix.length)}`;
    this.headers = { ...headers, host };
  }

  get remote(): string {
    return this.#response.req.socket.remoteAddress ?? "";
  }

  get connection(): ApiRequest["connection"] {
    return this.#response.req.socket;
  }

  get signal(): AbortSignal {
    if (this.#signal) return this.#signal;
    const controller = new AbortController();
    const { closing, waiting } = this.#departures;
    const response = this.#response;
    if (closing || response.closed) controller.abort(closing);
    else {
      waiting.add(controller);
      response.on("close", () => {
        waiting.delete(controller);
        if (!response.writableFinished) controller.abort();
      });
    }
    this.#signal = controller.signal;
    return this.#signal;
  }
}

/** A body that only its handler limits. @throws API_BAD_REQUEST when the client leaves before its end */
export async function* uploadOf(message: IncomingMessage): ByteStream {
  try {
    // A handler that has read enough still answers on this connection.
    yield* message.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>;
  } catch (cause) {
    throw new FabricError(
      "API_BAD_REQUEST",
      "read the body of the request: the connection closed before its end; send it again",
      { cause },
    );
  } finally {
    message.resume();
  }
}

/** Calls back with the whole body, or with undefined as soon as it is larger than `bytesMax`. */
export function gatherBody(
  message: IncomingMessage,
  bytesMax: number,
  done: (body: Uint8Array | undefined) => void,
): void {
  const parts: Buffer[] = [];
  let bytes = 0;
  message.on("data", (part: Buffer) => {
    if (bytes > bytesMax) return;
    bytes += part.length;
    if (bytes > bytesMax) done(undefined);
    else parts.push(part);
  });
  message.on("end", () => {
    const [first = noBody] = parts;
    if (bytes <= bytesMax) done(parts.length <= 1 ? first : Buffer.concat(parts));
  });
}

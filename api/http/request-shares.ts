/**
 * A limit on the requests in progress, with a share per client (base/queue/shares.ts). A request counts until its body
 * has ended. Blocking queries and event streams can be displaced, and never take a spare place from their own client's
 * other requests: a client with too many watchers still renews its sessions.
 *
 * Cost: one promise per request, and an abort signal per request that waits.
 */
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { type ErrorCode, FabricError } from "../../base/errors/index.ts";
import { noteLimited, Shares } from "../../base/queue/index.ts";
import { mayWait } from "../metrics/response-times.ts";
import {
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  type ByteStream,
  changed,
  isByteStream,
  pathOf,
} from "./request.ts";
import { clientOf } from "./request-client.ts";

export interface RequestLimit {
  /** The requests that it counts, such as `writes`. */
  readonly what: string;
  /** Its name in the `details` of an error. */
  readonly limit: string;
  readonly code: ErrorCode;
  readonly max: number;
  readonly spare: number;
}

export class RequestShares {
  readonly #limit: RequestLimit;
  readonly #shares: Shares<AbortController>;

  constructor(limit: RequestLimit, clock: Clock) {
    this.#limit = limit;
    this.#shares = new Shares({
      ...limit,
      displace: (ending) => ending.abort(this.#refusal("wait for a change")),
      onLimited: noteLimited(clock, limit.what),
    });
  }

  /** The returned handler rejects with the limit's code when a request is refused or displaced. */
  around(handle: ApiHandler): ApiHandler {
    return (request) => {
      const client = clientOf(request);
      const ending = waits(request) ? new AbortController() : undefined;
      if (!this.#shares.enter(client, ending, !ending))
        return Promise.reject(this.#refusal(`${request.method} ${pathOf(request.target).slice(0, 128)}`));
      let hasLeft = false;
      const leave = () => {
        if (!hasLeft) this.#shares.leave(client, ending);
        hasLeft = true;
      };
      const answered = (response: ApiResponse) => {
        if (!isByteStream(response.body)) {
          leave();
          return response;
        }
        whenAborted(request.signal, leave);
        return { ...response, body: untilEnd(response.body, leave) };
      };
      const failed = (error: unknown): never => {
        leave();
        throw error;
      };
      if (ending) whenAborted(request.signal, () => ending.abort(request.signal?.reason));
      try {
        return handle(ending ? changed(request, { signal: ending.signal }) : request).then(answered, failed);
      } catch (error) {
        return Promise.reject(error).catch(failed);
      }
    };
  }

  #refusal(action: string): FabricError {
    const { code, what, limit, max } = this.#limit;
    return new FabricError(
      code,
      `${action}: ${max} ${what} are in progress, and this client has its share; send fewer at a time`,
      { details: { limit, max } },
    );
  }
}

function waits({ method, target }: ApiRequest): boolean {
  return method === "GET" && (mayWait(target) || target.startsWith("/v1/heddle/watch/"));
}

function whenAborted(signal: AbortSignal | undefined, listener: () => void): void {
  if (signal?.aborted) listener();
  else signal?.addEventListener("abort", listener, { once: true });
}

/** No generator, because its `finally` would not run for a stream that is ended before its first part. */
function untilEnd(body: ByteStream, onEnd: () => void): ByteStream {
  const parts = body[Symbol.asyncIterator]();
  const iterator: AsyncIterator<Uint8Array> = {
    next() {
      const part = parts.next();
      detach(
        "count a request",
        part.then(({ done }) => done && onEnd(), onEnd),
      );
      return part;
    },
    async return() {
      onEnd();
      return (await parts.return?.()) ?? { done: true, value: undefined };
    },
  };
  return { [Symbol.asyncIterator]: () => iterator };
}

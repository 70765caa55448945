/**
 * Reads of lists that an agent forwards. Their answers may arrive as streams, so they can have any length. Equal blocking
 * queries with the same token share one request to the server, so a change crosses the network once per agent.
 *
 * A query joins a request only during the first sixteenth of that request's wait. It therefore ends at most a sixteenth
 * early, and needs no timer of its own. Reads of single keys are not shared: the server paces the readers of a lock
 * one by one (lock-queues.ts).
 */
import type { Clock } from "../../base/clock/index.ts";
import { parseGoDuration } from "../../registry/index.ts";
import { secretOf } from "../access/access.ts";
import { clientAddressHeader } from "../http/origin.ts";
import { Query } from "../http/query.ts";
import {
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  changed,
  isByteStream,
  pathOf,
} from "../http/request.ts";
import { boundedWaitMs } from "./long-polls.ts";
import { copiesOf } from "./stream-copies.ts";
import { turn } from "./turns.ts";

const listPath =
  /^\/v1\/(catalog\/|health\/|coordinate\/nodes$|session\/(list$|node\/)|event\/list$|heddle\/discover$)/;
const keyPath = /^\/v1\/kv(\/|$)/;

/** @param ownToken returns the token that `forward` adds to requests without one */
export function forwardingLists(forward: ApiHandler, clock: Clock, ownToken = () => ""): ApiHandler {
  const joinable = new Map<string, { readonly read: ForwardedRead; readonly untilMs: number }>();
  return async (request) => {
    const path = pathOf(request.target);
    const query = new Query(request.target.slice(path.length + 1));
    if (request.method !== "GET" || !isList(path, query)) return forward(request);
    const isShared = Number(query.get("index")) > 0 && !query.has("consistent");
    if (!isShared) return forward(changed(request, { wantsStream: true })).then(forOneClient);

    request.signal?.throwIfAborted();
    const client = query.has("near") && (request.headers[clientAddressHeader] ?? request.remote);
    const key = JSON.stringify([request.target, secretOf(request, query), ownToken(), client]);
    const nowMs = clock.monotonicMs();
    const current = joinable.get(key);
    if (current && nowMs <= current.untilMs) return current.read.join(request);
    const read = new ForwardedRead(forward, request, () => {
      if (joinable.get(key)?.read === read) joinable.delete(key);
    });
    joinable.set(key, { read, untilMs: nowMs + boundedWaitMs(parseGoDuration(query.get("wait"))) / 16 });
    return read.join(request);
  };
}

async function forOneClient(response: ApiResponse): Promise<ApiResponse> {
  if (!isByteStream(response.body)) return response;
  const [body = ""] = await copiesOf(response.body, 1);
  return { ...response, body };
}

function isList(path: string, query: Query): boolean {
  return keyPath.test(path) ? query.has("recurse") || query.has("keys") : listPath.test(path);
}

/** One request to the server. It is cancelled when the last of its clients leaves. */
class ForwardedRead {
  readonly #clients = new Set<PromiseWithResolvers<ApiResponse>>();
  readonly #ending = new AbortController();
  readonly #onClosed: () => void;

  /** @param onClosed is called when no further client may join */
  constructor(forward: ApiHandler, request: ApiRequest, onClosed: () => void) {
    this.#onClosed = onClosed;
    forward(changed(request, { signal: this.#ending.signal, wantsStream: true }))
      .finally(onClosed)
      .then((response) => this.#distribute(response))
      .catch((error: unknown) => {
        for (const { reject } of this.#clients) reject(error);
      });
  }

  join({ signal }: ApiRequest): Promise<ApiResponse> {
    const client = Promise.withResolvers<ApiResponse>();
    this.#clients.add(client);
    const leave = () => {
      this.#clients.delete(client);
      client.reject(signal?.reason);
      if (this.#clients.size > 0) return;
      this.#onClosed();
      this.#ending.abort(signal?.reason);
    };
    signal?.addEventListener("abort", leave, { once: true });
    return client.promise;
  }

  async #distribute(response: ApiResponse): Promise<void> {
    const { body } = response;
    const copies = isByteStream(body) ? await copiesOf(body, this.#clients.size) : [];
    for (const { resolve } of this.#clients) {
      resolve({ ...response, body: copies.pop() ?? body });
      if (this.#clients.size > 1) await turn(this);
    }
  }
}

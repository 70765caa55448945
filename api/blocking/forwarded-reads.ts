/**
 * Reads that an agent forwards. Equal blocking queries with the same token share one request to the server, so a change
 * crosses the network once per agent. The answers of lists may arrive as streams, so they can have any length.
 *
 * A query joins a request only during the first sixteenth of that request's wait. It therefore ends at most a sixteenth
 * early, and needs no timer of its own.
 *
 * Always holds: the answer for a single key was read after each of its clients had asked. Queries for a key that was seen
 * to be a lock are not shared, because the server paces the readers of a lock one by one (lock-queues.ts).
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
import { withoutWait } from "../metrics/response-times.ts";
import { boundedWaitMs } from "./long-polls.ts";
import { copiesOf } from "./stream-copies.ts";
import { turn } from "./turns.ts";

const listPath =
  /^\/v1\/(catalog\/|health\/|coordinate\/nodes$|session\/(list$|node\/)|event\/list$|heddle\/discover$)/;
const keyPath = /^\/v1\/kv(\/|$)/;

/** The first field of a key's JSON. A lock that was forgotten wakes the agent's contenders together once. */
const lockStart = /^\[\s*\{\s*"LockIndex":\s*[1-9]/;
const lockStartBytes = 64;
const knownLocksMax = 1024;
/** The answer for a key is short, so many clients get it in one step. */
const keyClientsPerStep = 128;

/** @param ownToken returns the token that `forward` adds to requests without one */
export function forwardingReads(forward: ApiHandler, clock: Clock, ownToken = () => ""): ApiHandler {
  const joinable = new Map<string, { readonly read: ForwardedRead; readonly untilMs: number }>();
  const locks = new Set<string>();
  const list: Source = {
    clientsPerStep: 1,
    read: (request) => forward(changed(request, { wantsStream: true })),
  };
  const singleKey: Source = {
    clientsPerStep: keyClientsPerStep,
    async read(request, closeAndCount) {
      const response = await forward(request);
      if (isLock(response)) {
        if (locks.size >= knownLocksMax) locks.clear();
        locks.add(pathOf(request.target));
      }
      // A client may have joined while this answer was on its way, and after a write of its own.
      return closeAndCount() > 1 ? forward(atOnce(request)) : response;
    },
  };
  return async (request) => {
    if (request.method !== "GET") return forward(request);
    const path = pathOf(request.target);
    const query = new Query(request.target.slice(path.length + 1));
    const isShared = Number(query.get("index")) > 0 && !query.has("consistent");
    const source = isList(path, query) ? list : singleKey;
    if (source === list && !isShared)
      return forward(changed(request, { wantsStream: true })).then(forOneClient);
    if (source === singleKey && locks.has(path)) {
      const response = await forward(request);
      if (response.status === 200 && !query.has("raw") && !isLock(response)) locks.delete(path);
      return response;
    }
    if (source === singleKey && !(isShared && keyPath.test(path))) return forward(request);

    request.signal?.throwIfAborted();
    const client = query.has("near") && (request.headers[clientAddressHeader] ?? request.remote);
    const key = JSON.stringify([request.target, secretOf(request, query), ownToken(), client]);
    const nowMs = clock.monotonicMs();
    const current = joinable.get(key);
    if (current && nowMs <= current.untilMs) return current.read.join(request);
    const read = new ForwardedRead(source, request, () => {
      if (joinable.get(key)?.read === read) joinable.delete(key);
    });
    joinable.set(key, { read, untilMs: nowMs + boundedWaitMs(parseGoDuration(query.get("wait"))) / 16 });
    return read.join(request);
  };
}

function isLock({ body }: ApiResponse): boolean {
  if (typeof body === "string") return lockStart.test(body);
  return (
    body instanceof Uint8Array && lockStart.test(Buffer.from(body.subarray(0, lockStartBytes)).toString())
  );
}

function atOnce(request: ApiRequest): ApiRequest {
  const path = pathOf(request.target);
  return changed(request, { target: path + withoutWait(request.target.slice(path.length)) });
}

async function forOneClient(response: ApiResponse): Promise<ApiResponse> {
  if (!isByteStream(response.body)) return response;
  const [body = ""] = await copiesOf(response.body, 1);
  return { ...response, body };
}

function isList(path: string, query: Query): boolean {
  return keyPath.test(path) ? query.has("recurse") || query.has("keys") : listPath.test(path);
}

interface Source {
  readonly clientsPerStep: number;
  /** `closeAndCount` lets no further client join, and returns the number of those that have. */
  read(request: ApiRequest, closeAndCount: () => number): Promise<ApiResponse>;
}

/** One request to the server. It is cancelled when the last of its clients leaves. */
class ForwardedRead {
  readonly #clients = new Set<PromiseWithResolvers<ApiResponse>>();
  readonly #ending = new AbortController();
  readonly #onClosed: () => void;
  #joined = 0;

  /** @param onClosed is called when no further client may join */
  constructor(source: Source, request: ApiRequest, onClosed: () => void) {
    this.#onClosed = onClosed;
    const closeAndCount = () => {
      onClosed();
      return this.#joined;
    };
    source
      .read(changed(request, { signal: this.#ending.signal }), closeAndCount)
      .finally(onClosed)
      .then((response) => this.#distribute(response, source))
      .catch((error: unknown) => {
        for (const { reject } of this.#clients) reject(error);
      });
  }

  join({ signal }: ApiRequest): Promise<ApiResponse> {
    const client = Promise.withResolvers<ApiResponse>();
    this.#clients.add(client);
    this.#joined++;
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

  async #distribute(response: ApiResponse, { clientsPerStep }: Source): Promise<void> {
    const { body } = response;
    const copies = isByteStream(body) ? await copiesOf(body, this.#clients.size) : [];
    let answered = 0;
    for (const { resolve } of this.#clients) {
      resolve({ ...response, body: copies.pop() ?? body });
      if (this.#clients.size > 1 && ++answered % clientsPerStep === 0) await turn(this);
    }
  }
}

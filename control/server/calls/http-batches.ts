/**
 * The server's end of `HttpBatches` (../../http-batch.ts). Each request is handled and counted as a call of its own would be,
 * and is answered as soon as it is ready.
 *
 * Always holds: a request counts until it is answered, collected or cancelled, or the call ends. No request is read while the
 * agent does not read the answers.
 */
import type { Caller } from "../../grpc/caller.ts";
import type { ServerCall } from "../../grpc/server-call.ts";
import {
  type AnswerHead,
  BatchWriter,
  batchedBytesMax,
  invalidBatch,
  isRequestHead,
  type RequestHead,
  readBatch,
} from "../../http-batch.ts";
import {
  filterHeaders,
  type HttpHandler,
  type HttpHeaders,
  isStream,
  requestHeaders,
  type ServedRequest,
  type ServedResponse,
} from "../../http-exchange.ts";
import type { HttpBatch } from "../../proto/gen/fabric_pb.ts";
import { asFabricError, encodeError } from "../../wire-error.ts";
import type { CallCount } from "./call-count.ts";

export interface HttpContext {
  readonly handle: HttpHandler;
  readonly calls: CallCount;
  readonly log: (error: unknown) => void;
}

export class HttpBatchService {
  readonly #context: HttpContext;
  readonly #ofConnection = new WeakMap<Caller, Batches>();

  constructor(context: HttpContext) {
    this.#context = context;
  }

  serve(call: ServerCall<HttpBatch, HttpBatch>): void {
    this.#ofConnection.set(call.caller, new Batches(this.#context, call));
  }

  /** Hands a long answer over to another call of the same connection. */
  collect(caller: Caller, id: number): ServedResponse | undefined {
    return this.#ofConnection.get(caller)?.take(id)?.waiting;
  }
}

class Batches {
  readonly #context: HttpContext;
  readonly #writer: BatchWriter<AnswerHead>;
  readonly #open = new Map<number, Batched>();

  constructor(context: HttpContext, call: ServerCall<HttpBatch, HttpBatch>) {
    this.#context = context;
    this.#writer = new BatchWriter("", (frame) => call.writeBeforeReading(frame));
    call.read({
      message: (batch) =>
        readBatch(batch, isRequestHead, (head, body) => this.#receive(batch.node, head, body)),
      ended: () => call.end(),
      gone: () => {
        for (const id of this.#open.keys()) this.take(id)?.cancel();
      },
    });
  }

  take(id: number): Batched | undefined {
    const request = this.#open.get(id);
    if (request) this.#context.calls.leave(request.node);
    this.#open.delete(id);
    return request;
  }

  #receive(node: string, head: RequestHead, body: Uint8Array): void {
    const [id] = head;
    if (head.length === 1) {
      this.take(id)?.cancel();
      return;
    }
    if (this.#open.has(id)) throw invalidBatch();
    const request = new Batched(node, head, body);
    try {
      this.#context.calls.enter(node);
    } catch (error) {
      this.#refuse(id, error);
      return;
    }
    this.#open.set(id, request);
    this.#context
      .handle(request)
      .then((response) => (request.isCancelled ? abandon(response) : this.#answer(id, request, response)))
      .catch((error: unknown) => {
        if (request.isCancelled) return;
        this.take(id);
        this.#refuse(id, error);
      });
  }

  #answer(id: number, request: Batched, response: ServedResponse): void {
    const { status, headers, body } = response;
    const bytes = isStream(body) ? Number.POSITIVE_INFINITY : Buffer.byteLength(body);
    if (isStream(body) || bytes > batchedBytesMax) {
      request.waiting = response;
      this.#writer.add([id]);
      return;
    }
    this.take(id);
    this.#writer.add([id, bytes, status, headers], body);
  }

  #refuse(id: number, error: unknown): void {
    this.#context.log(error);
    this.#writer.add([id, 0, encodeError(asFabricError(error))]);
  }
}

/** Creates its signal on demand, because only a request that waits needs one. */
class Batched implements ServedRequest {
  readonly node: string;
  readonly method: string;
  readonly target: string;
  readonly headers: HttpHeaders;
  readonly body: Uint8Array;
  readonly takesStream: boolean;
  isCancelled = false;
  /** A long answer, until the agent collects it. */
  waiting: ServedResponse | undefined;
  #ending: AbortController | undefined;

  constructor(node: string, head: Exclude<RequestHead, readonly [number]>, body: Uint8Array) {
    this.node = node;
    this.method = head[2];
    this.target = head[3];
    this.headers = filterHeaders(head[4], requestHeaders);
    this.body = body;
    this.takesStream = head[5] === true;
  }

  get signal(): AbortSignal {
    this.#ending ??= new AbortController();
    if (this.isCancelled) this.#ending.abort();
    return this.#ending.signal;
  }

  cancel(): void {
    this.isCancelled = true;
    this.#ending?.abort();
    if (this.waiting) abandon(this.waiting);
  }
}

function abandon({ body }: ServedResponse): void {
  if (isStream(body))
    body[Symbol.asyncIterator]()
      .return?.()
      .catch(() => undefined);
}

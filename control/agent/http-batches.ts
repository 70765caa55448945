/**
 * The agent's end of `HttpBatches` (../http-batch.ts).
 *
 * Most requests are answered within a millisecond, and an abort signal and a timer would cost more than forwarding them. A
 * request gets both only if it is still open after `unwatchedMs`.
 *
 * Always holds: every request settles once, at the latest when the call ends.
 */

import { detach } from "../../base/defects/index.ts";
import type { FabricError } from "../../base/errors/index.ts";
import { nextId } from "../../base/queue/index.ts";
import type { ClientCall } from "../grpc/client-call.ts";
import { tooLate } from "../grpc/grpc-client.ts";
import {
  type AnswerHead,
  BatchWriter,
  batchedBytesMax,
  isAnswerHead,
  type RequestHead,
  readBatch,
} from "../http-batch.ts";
import {
  actionOf,
  type ForwardedRequest,
  type ForwardedResponse,
  filterHeaders,
  requestHeaders,
  responseHeaders,
  type StreamedResponse,
} from "../http-exchange.ts";
import type { HttpBatch } from "../proto/gen/fabric_pb.ts";
import { asFabricError, decodeError } from "../wire-error.ts";
import { interrupted } from "./unavailable.ts";

const unwatchedMs = 50;

export type HttpBatchesCall = ClientCall<HttpBatch, HttpBatch>;

export interface BatchedRequest extends Omit<ForwardedRequest, "node"> {
  /** Lets the server encode a long list while it is sent. */
  readonly takesStream: boolean;
  /** Its `signal` is read only when the answer is slow. */
  readonly client: { readonly signal?: AbortSignal | undefined };
}

export interface HttpBatchesOptions {
  readonly call: HttpBatchesCall;
  readonly node: string;
  readonly server: string;
  readonly timeoutMs: number;
  /** Fetches a long answer. */
  readonly collect: (id: number, request: BatchedRequest) => Promise<StreamedResponse>;
}

interface Open {
  readonly request: BatchedRequest;
  readonly resolve: (response: ForwardedResponse | Promise<StreamedResponse>) => void;
  readonly reject: (reason: unknown) => void;
  unwatch: (() => void) | undefined;
}

export class HttpBatches {
  isOver = false;
  readonly #options: HttpBatchesOptions;
  readonly #writer: BatchWriter<RequestHead>;
  readonly #open = new Map<number, Open>();
  #lastId = 0;
  /** Long answers that the server still holds for this call. */
  #collecting = 0;
  #isRetired = false;
  #sweep: NodeJS.Timeout | undefined;

  constructor(options: HttpBatchesOptions) {
    const { call, node } = options;
    this.#options = options;
    this.#writer = new BatchWriter(node, (frame) => call.writeFrame(frame));
    call.read({
      message: (batch) => readBatch(batch, isAnswerHead, this.#answered),
      ended: () => undefined,
      gone: (error) => this.#end(error),
    });
  }

  get call(): HttpBatchesCall {
    return this.#options.call;
  }

  /** Ends the call once its requests are answered. The caller sends no further one. */
  retire(): void {
    this.#isRetired = true;
    this.#endIfDrained();
  }

  /** A request that would only queue behind others is better off in a call of its own, which can be taken back. */
  hasRoomFor({ target, headers, body }: BatchedRequest): boolean {
    let bytes = target.length + body.length;
    for (const name in headers) bytes += name.length + (headers[name]?.length ?? 0);
    return bytes <= batchedBytesMax && !this.#options.call.isCongested;
  }

  /** @throws the server's error, CONTROL_UNAVAILABLE, CONTROL_TIMEOUT, the signal's reason */
  send(request: BatchedRequest): Promise<ForwardedResponse | StreamedResponse> {
    const { method, target, headers, body, takesStream } = request;
    const id = nextId(this.#lastId);
    this.#lastId = id;
    this.#sweep ??= setTimeout(this.#watchSlowOnes, unwatchedMs).unref();
    return new Promise((resolve, reject) => {
      this.#open.set(id, { request, resolve, reject, unwatch: undefined });
      const passed = filterHeaders(headers, requestHeaders);
      this.#writer.add([id, body.length, method, target, passed, takesStream], body);
    });
  }

  readonly #answered = (head: AnswerHead, body: Uint8Array): void => {
    const open = this.#take(head[0]);
    if (!open) return;
    if (head.length === 1) open.resolve(this.#collect(head[0], open.request));
    else if (head.length === 3) open.reject(decodeError(head[2]) ?? asFabricError(head[2]));
    else open.resolve({ status: head[2], headers: filterHeaders(head[3], responseHeaders), body });
  };

  #collect(id: number, request: BatchedRequest): Promise<StreamedResponse> {
    const response = this.#options.collect(id, request);
    // If the answer cannot be collected, the request is cancelled, so that the server does not keep the answer.
    this.#collecting++;
    detach(
      "forward an HTTP request",
      response
        .catch(() => this.#writer.add([id]))
        .finally(() => {
          this.#collecting--;
          this.#endIfDrained();
        }),
    );
    return response;
  }

  readonly #watchSlowOnes = (): void => {
    this.#sweep = undefined;
    for (const [id, open] of this.#open) if (!open.unwatch) this.#watch(id, open);
  };

  #watch(id: number, open: Open): void {
    const { timeoutMs, server } = this.#options;
    const { signal } = open.request.client;
    const cancel = (reason: unknown) => {
      this.#take(id)?.reject(reason);
      this.#writer.add([id]);
    };
    const left = () => cancel(signal?.reason);
    const timer = setTimeout(() => cancel(tooLate(actionOf(open.request), server)), timeoutMs);
    open.unwatch = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", left);
    };
    if (signal?.aborted) left();
    else signal?.addEventListener("abort", left);
  }

  #take(id: number): Open | undefined {
    const open = this.#open.get(id);
    this.#open.delete(id);
    open?.unwatch?.();
    // Later, because the caller may begin to collect this answer.
    if (this.#isRetired) queueMicrotask(() => this.#endIfDrained());
    return open;
  }

  #endIfDrained(): void {
    if (this.#isRetired && this.#open.size + this.#collecting === 0) this.call.cancel();
  }

  #end(error: FabricError | undefined): void {
    const isRefusal = error !== undefined && error.code !== "CONTROL_UNAVAILABLE";
    this.isOver = true;
    clearTimeout(this.#sweep);
    for (const [id, { request }] of this.#open)
      this.#take(id)?.reject(isRefusal ? error : interrupted(request, this.#options.server, error));
  }
}

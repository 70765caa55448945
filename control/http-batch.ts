/**
 * The messages of `HttpBatches`, which carries the short HTTP requests of one agent and their answers.
 * A message has all that became ready in one turn of the event loop.
 * Its heads are one JSON text, because V8 reads that several times faster than protobuf's nested messages.
 *
 * Always holds: no request and no answer's body in a batch has more than `batchedBytesMax`. So none queues behind a long
 * one, and a batch fits into a message.
 */

import { guarded } from "../base/defects/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { encodeBatchFrame } from "./http-batch-codec.ts";
import type { HttpHeaders } from "./http-exchange.ts";
import type { HttpBatch } from "./proto/gen/fabric_pb.ts";

/** A longer request or answer takes a call of its own. */
export const batchedBytesMax = 32 * 1024;
/** A batch of this size is sent at once, so that the other side works while the next one is gathered. */
const fullAt = { heads: 64, bytes: 256 * 1024 } as const;

export type RequestHead =
  | readonly [
      id: number,
      bodyBytes: number,
      method: string,
      target: string,
      headers: HttpHeaders,
      takesStream: boolean,
    ]
  /** Cancels the request. */
  | readonly [id: number];

export type AnswerHead =
  | readonly [id: number, bodyBytes: number, status: number, headers: HttpHeaders]
  | readonly [id: number, bodyBytes: 0, error: string]
  /** The answer is long, and waits for an `HttpStream` that names this id. */
  | readonly [id: number];

type Head = RequestHead | AnswerHead;
type Body = string | Uint8Array;

export class BatchWriter<Each extends Head> {
  readonly #node: string;
  readonly #send: (frame: Buffer) => void;
  #heads: Each[] = [];
  #bodies: Body[] = [];
  #bytes = 0;

  constructor(node: string, send: (frame: Buffer) => void) {
    this.#node = node;
    this.#send = send;
  }

  /** Sends both at the end of this turn at the latest. */
  add(head: Each, body: Body = ""): void {
    const count = this.#heads.push(head);
    this.#bodies.push(body);
    this.#bytes += head[1] ?? 0;
    if (count >= fullAt.heads || this.#bytes >= fullAt.bytes) this.#flush();
    else if (count === 1) setImmediate(guarded("send forwarded requests", this.#flush));
  }

  readonly #flush = (): void => {
    if (this.#heads.length === 0) return;
    const frame = encodeBatchFrame(this.#node, JSON.stringify(this.#heads), this.#bodies, this.#bytes);
    this.#heads = [];
    this.#bodies = [];
    this.#bytes = 0;
    this.#send(frame);
  };
}

/** Passes each head on with its body. @throws CONTROL_PROTOCOL */
export function readBatch<Each extends Head>(
  { heads, bodies }: HttpBatch,
  isHead: (fields: readonly unknown[]) => fields is Each,
  take: (head: Each, body: Uint8Array) => void,
): void {
  let at = 0;
  for (const head of listIn(heads)) {
    if (!Array.isArray(head) || !isCount(head[0]) || !isHead(head)) throw invalidBatch();
    const bytes = head.length > 1 ? head[1] : 0;
    if (!isCount(bytes) || at + bytes > bodies.length) throw invalidBatch();
    take(head, bodies.subarray(at, at + bytes));
    at += bytes;
  }
}

export function isRequestHead(fields: readonly unknown[]): fields is RequestHead {
  const [, , method, target, headers] = fields;
  return (
    fields.length === 1 || (typeof method === "string" && typeof target === "string" && isObject(headers))
  );
}

export function isAnswerHead(fields: readonly unknown[]): fields is AnswerHead {
  const [, , outcome, headers] = fields;
  if (fields.length === 3) return typeof outcome === "string";
  return fields.length === 1 || (isCount(outcome) && isObject(headers));
}

export function invalidBatch(): FabricError {
  return new FabricError(
    "CONTROL_PROTOCOL",
    "read a batch of requests: it does not match the protocol; install the same release on agent and server",
  );
}

function listIn(json: string): readonly unknown[] {
  try {
    const list: unknown = JSON.parse(json);
    if (Array.isArray(list)) return list;
  } catch {
    // Refused below, like any other text that is no list.
  }
  throw invalidBatch();
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && value >>> 0 === value;
}

function isObject(value: unknown): boolean {
  return typeof value === "object" && value !== null;
}

/**
 * The send queue of one agent. It stores no view updates, only which views are behind: an update is built from the
 * latest state when the connection can send it. An agent that does not read therefore costs the server
 * `sendWindowBytes` and one entry per view, however much changes meanwhile.
 *
 * Order: other messages first (a heartbeat must not wait behind a snapshot), then the remaining parts of the current
 * update, then the view that has waited longest.
 *
 * Always holds: nothing waits while there is room in the window. A message is then sent immediately and not stored,
 * which matters with ten thousand agents.
 */

import { encodeFrame } from "../../../base/grpc/index.ts";
import { encodeServerMessage } from "../../control-service.ts";
import type { ServerCall } from "../../grpc/server-call.ts";
import type { ServerMessage } from "../../proto/gen/fabric_pb.ts";

/** Returns the missing changes of a view as frames. */
export type TakeUpdate = () => readonly Uint8Array[];

export class SendQueue {
  readonly #stream: Pick<ServerCall<never, never>, "writeFrame">;
  readonly #windowBytes: number;
  /** By slot: a newer message replaces an unsent one of the same slot. */
  readonly #messages = new Map<string, Uint8Array>();
  readonly #behind = new Map<string, TakeUpdate>();
  #parts: { readonly view: string; readonly left: Uint8Array[] } | undefined;
  #inFlightBytes = 0;
  #closed = false;

  constructor(stream: Pick<ServerCall<never, never>, "writeFrame">, windowBytes: number) {
    this.#stream = stream;
    this.#windowBytes = windowBytes;
  }

  send(slot: string, kind: ServerMessage["kind"]): void {
    this.sendFrame(slot, frameOf(kind));
  }

  /** Sends a message that was encoded once for many agents. */
  sendFrame(slot: string, frame: Uint8Array): void {
    if (this.#hasRoom()) this.#put(frame);
    else this.#messages.set(slot, frame);
  }

  /** Sends a message behind the updates of all views that are marked now. The slot must be no view's name. */
  sendAfterViews(slot: string, kind: ServerMessage["kind"]): void {
    this.mark(slot, () => [frameOf(kind)]);
  }

  /** Marks the view as changed; `take` is called once, when the update can be sent. */
  mark(view: string, take: TakeUpdate): void {
    if (this.#hasRoom()) this.#update(view, take);
    else if (!this.#behind.has(view)) this.#behind.set(view, take);
  }

  /** Stops sending this view, even in the middle of an update. */
  forget(view: string): void {
    this.#behind.delete(view);
    if (this.#parts?.view === view) this.#parts = undefined;
  }

  close(): void {
    this.#closed = true;
    this.#messages.clear();
    this.#behind.clear();
    this.#parts = undefined;
  }

  #pump(): void {
    while (this.#hasRoom()) {
      const bytes = this.#next();
      if (!bytes) return;
      this.#put(bytes);
    }
  }

  #hasRoom(): boolean {
    return !this.#closed && this.#inFlightBytes < this.#windowBytes;
  }

  #update(view: string, take: TakeUpdate): void {
    const first = this.#begin(view, take);
    if (first) this.#put(first);
    this.#pump();
  }

  #put(frame: Uint8Array): void {
    this.#inFlightBytes += frame.length;
    this.#stream.writeFrame(frame, () => {
      this.#inFlightBytes -= frame.length;
      this.#pump();
    });
  }

  #next(): Uint8Array | undefined {
    for (const [slot, frame] of this.#messages) {
      this.#messages.delete(slot);
      return frame;
    }
    const part = this.#parts?.left.shift();
    if (part) return part;
    this.#parts = undefined;
    for (const [view, take] of this.#behind) {
      this.#behind.delete(view);
      const first = this.#begin(view, take);
      if (first) return first;
    }
    return undefined;
  }

  /** Returns the first part of the update. */
  #begin(view: string, take: TakeUpdate): Uint8Array | undefined {
    const [first, ...left] = take();
    if (left.length > 0) this.#parts = { view, left };
    return first;
  }
}

export function frameOf(kind: ServerMessage["kind"]): Uint8Array {
  return encodeFrame(encodeServerMessage({ $typeName: "heddle.control.v1.ServerMessage", kind }));
}

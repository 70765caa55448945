/**
 * The HTTP/2 sessions over which a client calls one peer. A session has 2^30 stream ids and cannot reuse them (RFC 9113
 * section 5.1.1), so the owner is asked for a successor when half are spent.
 *
 * Always holds: a new call uses the newest session that can carry it, and a call in progress stays where it is. An earlier
 * session is closed after its last call. It gets no GOAWAY before, because servers then limit the remaining calls.
 */
import type { ClientHttp2Session, ClientHttp2Stream, Http2Session, OutgoingHttpHeaders } from "node:http2";

const lastStreamId = 2 ** 31 - 1;
const wornStreamId = 2 ** 30;
const pingEveryMs = 10_000;

interface Used {
  readonly session: ClientHttp2Session;
  readonly callEnded: () => void;
  calls: number;
  streamId: number;
}

export class CallSessions {
  readonly #onWorn: () => void;
  /** Oldest first. */
  #all: readonly Used[] = [];

  /** @param onWorn called at each call that a worn session must carry, until a successor is added */
  constructor(onWorn: () => void) {
    this.#onWorn = onWorn;
  }

  /** The session for new calls; undefined if none can carry one. */
  get current(): ClientHttp2Session | undefined {
    return this.#all.findLast(takesCalls)?.session;
  }

  /** With `pingWaitMs`, the session is destroyed if it has calls and leaves a ping unanswered for that long. */
  add(session: ClientHttp2Session, pingWaitMs?: number): void {
    const callEnded = () => {
      if (--used.calls === 0) this.#closeDrained();
    };
    const used: Used = { session, callEnded, calls: 0, streamId: 0 };
    const pings =
      pingWaitMs && setInterval(() => used.calls > 0 && ping(session, pingWaitMs), pingEveryMs).unref();
    session.once("close", () => {
      clearInterval(pings);
      this.#all = this.#all.filter((other) => other !== used);
    });
    this.#all = [...this.#all, used];
    this.#closeDrained();
  }

  /** Starts a call, on the session `on` if one is given. Returns undefined if no session can carry it. */
  request(headers: OutgoingHttpHeaders, on?: Http2Session): ClientHttp2Stream | undefined {
    const used = this.#all.findLast(on ? (each) => each.session === on && takesCalls(each) : takesCalls);
    if (!used) return undefined;
    const stream = used.session.request(headers);
    used.calls++;
    used.streamId = stream.id ?? used.streamId;
    stream.on("close", used.callEnded);
    if (used.streamId >= wornStreamId && !this.#hasSuccessor(used)) this.#onWorn();
    return stream;
  }

  destroy(): void {
    for (const { session } of this.#all) session.destroy();
  }

  #hasSuccessor(used: Used): boolean {
    return this.#all.slice(this.#all.indexOf(used) + 1).some(takesCalls);
  }

  #closeDrained(): void {
    if (this.#all.length < 2) return;
    for (const used of this.#all) if (used.calls === 0 && this.#hasSuccessor(used)) used.session.destroy();
  }
}

function takesCalls({ session, streamId }: Used): boolean {
  return streamId < lastStreamId && !session.closed && !session.destroyed;
}

function ping(session: ClientHttp2Session, waitMs: number): void {
  if (session.destroyed) return;
  const late = setTimeout(() => session.destroy(new Error("the peer answers no ping")), waitMs).unref();
  session.ping(() => clearTimeout(late));
}

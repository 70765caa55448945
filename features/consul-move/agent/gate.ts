/**
 * Leads each HTTP request of this host to the side that is the authority, and holds requests during a switch.
 *
 * Always holds: a write is carried out at most once. Once `hold` was called, no read is answered by the previous side, and once
 * `isDrained` is true, no write is in progress there.
 */
import {
  type ApiHandler,
  type ApiRequest,
  type ApiResponse,
  changed,
  pathOf,
  plainText,
} from "../../../api/index.ts";
import { type Clock, pause } from "../../../base/clock/index.ts";
import { consulMoveLimits } from "../limits.ts";
import { refusedHeader } from "../messages.ts";

/** `preview`: Consul is the authority and has its clients, so a request is meant for Heddle's copy. */
export type GateSide = "preview" | "consul" | "heddle";

export interface GateOptions {
  readonly clock: Clock;
  readonly consul: ApiHandler;
  /** Called when a server has refused a write, because it knows a later stage than this host. */
  readonly onBehind: () => void;
}

export class Gate {
  readonly #options: GateOptions;
  #side: GateSide | undefined;
  /** The side before the hold. */
  #previous: GateSide | undefined;
  #heldUntilMs = 0;
  /** Aborts at each change, which wakes the held requests. */
  #change = new AbortController();
  readonly #reads = new Set<AbortController>();
  #writes = 0;
  #isDraining = false;
  /** The indexes that clients have got since the authority changed, while they may still have earlier ones. */
  #known: { readonly untilMs: number; readonly indexes: Set<string> } | undefined;

  /** It begins without a side, so that requests fail until `open` or `hold`. */
  constructor(options: GateOptions) {
    this.#options = options;
  }

  get isDrained(): boolean {
    return this.#writes === 0;
  }

  open(side: GateSide): void {
    this.#isDraining = false;
    if (side === this.#side) return;
    const previous = this.#side ?? this.#previous;
    if (previous !== side && previous !== "preview" && side !== "preview") {
      const untilMs = this.#options.clock.monotonicMs() + consulMoveLimits.foreignIndexMs;
      this.#known = { untilMs, indexes: new Set() };
    }
    this.#side = side;
    this.#wake();
  }

  /** Requests wait for `open`, and fail once the time is over. */
  hold(forMs: number): void {
    this.#heldUntilMs = this.#options.clock.monotonicMs() + forMs;
    this.#previous = this.#side ?? this.#previous;
    this.#side = undefined;
    this.#wake();
  }

  /** Ends the blocking queries, keeps further ones short, and closes each connection after its response, until the next `open`. */
  drain(): void {
    this.#isDraining = true;
    this.#wake();
  }

  around(heddle: ApiHandler): ApiHandler {
    return async (request) => {
      const response = await this.#answer(request, heddle);
      if (!this.#isDraining) return response;
      // Go repeats a query after a reset only on a connection that has had an answer. A low index gets one from Consul at once.
      const isWatch = this.#side === "consul" && /[?&]index=/.test(request.target);
      const index = isWatch && "X-Consul-Index" in response.headers && { "X-Consul-Index": "1" };
      return { ...response, headers: { ...response.headers, ...index, Connection: "close" } };
    };
  }

  async #answer(request: ApiRequest, heddle: ApiHandler): Promise<ApiResponse> {
    const { clock, consul, onBehind } = this.#options;
    const isRead = request.method === "GET" || request.method === "HEAD";
    const giveUpMs = clock.monotonicMs() + consulMoveLimits.holdGraceMs;
    for (let isRepeated = false; ; isRepeated = true) {
      const side = this.#side;
      if (side === undefined) {
        const leftMs = this.#heldUntilMs - clock.monotonicMs();
        if (leftMs <= 0) return undecided;
        await pause(clock, leftMs, this.#change.signal);
        request.signal?.throwIfAborted();
        continue;
      }
      const handle = side === "consul" ? consul : heddle;
      if (isRead) {
        const response = await this.#read(handle, request, isRepeated);
        if (response) return response;
        continue;
      }
      const response = await this.#write(handle, request);
      const isBehind = side === "heddle" && refusedHeader in response.headers;
      if (!isBehind || clock.monotonicMs() > giveUpMs) return response;
      onBehind();
      if (this.#side === side) await pause(clock, consulMoveLimits.heldFollowEveryMs, this.#change.signal);
    }
  }

  /** Returns undefined if the read must be repeated. @param isAtOnce ends the wait of a blocking query */
  async #read(handle: ApiHandler, request: ApiRequest, isAtOnce: boolean): Promise<ApiResponse | undefined> {
    const ending = new AbortController();
    request.signal?.addEventListener("abort", () => ending.abort(request.signal?.reason), { once: true });
    this.#reads.add(ending);
    try {
      const target = this.#withOwnIndex(request.target, isAtOnce);
      const response = await handle(changed(request, { target, signal: ending.signal }));
      if (this.#reads.has(ending)) return this.#noteIndex(target, response);
    } catch (error) {
      if (this.#reads.has(ending)) throw error;
    } finally {
      this.#reads.delete(ending);
    }
    request.signal?.throwIfAborted();
    return undefined;
  }

  async #write(handle: ApiHandler, request: ApiRequest): Promise<ApiResponse> {
    this.#writes++;
    try {
      return await handle(request);
    } finally {
      this.#writes--;
    }
  }

  /** An index of the other side could hide a change for minutes. The wait is not 0, because some clients never lower their index. */
  #withOwnIndex(target: string, isAtOnce: boolean): string {
    const path = pathOf(target);
    const fields = target.slice(path.length + 1).split("&");
    const index = fields.find((field) => field.startsWith("index="))?.slice("index=".length);
    const without = (pattern: RegExp) => fields.filter((field) => field !== "" && !pattern.test(field));
    if (isAtOnce && target !== path)
      return [path, without(/^(?:index|hash)=/).join("&")].filter(Boolean).join("?");
    if (this.#known && this.#known.untilMs < this.#options.clock.monotonicMs()) this.#known = undefined;
    const isForeign = this.#known !== undefined && !this.#known.indexes.has(`${path} ${index}`);
    if (index === undefined || !(isForeign || this.#isDraining)) return target;
    return `${path}?${[...without(/^wait=/), "wait=1s"].join("&")}`;
  }

  #noteIndex(target: string, response: ApiResponse): ApiResponse {
    const index = response.headers["X-Consul-Index"];
    const indexes = this.#known?.indexes;
    if (index && indexes && indexes.size < consulMoveLimits.knownIndexesMax)
      indexes.add(`${pathOf(target)} ${index}`);
    return response;
  }

  #wake(): void {
    const reads = [...this.#reads];
    this.#reads.clear();
    for (const read of reads) read.abort();
    this.#change.abort();
    this.#change = new AbortController();
  }
}

/** Clients of Consul retry after these first words. */
const undecided = plainText(
  500,
  "No cluster leader: the site is switching between Consul and Heddle, and this host has not learned the decision",
);

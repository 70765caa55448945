/**
 * UDP listener whose frequent answers come from a separate thread (worker.ts). This side opens the socket, keeps the
 * thread's table up to date, and answers the queries that the thread passes on, through the same socket. When a thread
 * ends unexpectedly, or cannot start, this side answers until another one runs.
 *
 * A thread costs 12 MB and 60 ms of CPU, and most listeners get few queries. It can therefore start when there is demand,
 * and this side answers until it runs.
 */

import { randomInt } from "node:crypto";
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Ip } from "../../base/addr/index.ts";
import { Backoff, type Clock, type Timer } from "../../base/clock/index.ts";
import { guardEvents, guarded } from "../../base/defects/index.ts";
import { drainMs, ownFile, socketKeeper } from "../../base/files/index.ts";
import { type Endpoint, listenFailed } from "../listen/endpoint.ts";
import type { UdpHandlers, UdpLimits } from "../listen/udp.ts";
import { UdpQueries } from "../listen/udp-queries.ts";
import type { CookiePolicy } from "../serve/cookie.ts";
import type { ExemptRange } from "../serve/rate-admission.ts";
import type { RateLimitOptions } from "../serve/rate-limit.ts";
import type { TableBounds } from "./answer-table.ts";
import type { ResponseCache } from "./response-cache.ts";
import {
  closeSocket,
  localPort,
  openUdpSocket,
  readSocketAddress,
  receiveInEventLoop,
  sendDatagram,
  socketAddressLength,
} from "./udp-socket.ts";
import {
  counter,
  type PassedQueries,
  sharedBytes,
  sharedCounters,
  sharedWords,
  type WorkerMessage,
  type WorkerOptions,
  type WorkerStep,
  word,
} from "./worker-options.ts";

/** Maximum time that the thread blocks in the kernel, and therefore the maximum time to stop it. */
const sleepMs = 50;
const restartMinMs = 1000;
const restartMaxMs = 60_000;
const drainPollMs = 5;
/** A thread on demand starts after this many queries within this time. Fewer cost the main thread about 1 % of a core. */
export const demand = { queries: 1000, withinMs: 10_000 } as const;

export interface WorkerFacts {
  /** Starts the thread at `demand` instead of at once. */
  readonly onDemand: boolean;
  readonly bounds: TableBounds;
  readonly limits: UdpLimits;
  readonly clock: Clock;
  readonly cookies: CookiePolicy;
  readonly rate: RateLimitOptions;
  /** Networks exempt from the rate limit; the same array as long as nothing has changed. */
  readonly exempt: () => readonly ExemptRange[];
  readonly onEnded: (error: unknown) => void;
}

export class WorkerUdpListener {
  readonly #handlers: UdpHandlers;
  readonly #cache: ResponseCache;
  readonly #facts: WorkerFacts;
  readonly #shared = sharedBytes();
  readonly #words = sharedWords(this.#shared);
  #fd = -1;
  #address: Ip | undefined;
  #clientAddressBytes = 0;
  readonly #inflight: UdpQueries;
  #window = { fromMs: Number.NEGATIVE_INFINITY, queries: 0 };
  #worker: Worker | undefined;
  #unfollow: () => void = () => {};
  #stopReceiving: (() => void) | undefined;
  #restart: Timer | undefined;
  readonly #backoff = new Backoff(restartMinMs, restartMaxMs);
  #exempt: readonly ExemptRange[] = [];

  constructor(handlers: UdpHandlers, cache: ResponseCache, facts: WorkerFacts) {
    this.#handlers = handlers;
    this.#cache = cache;
    this.#facts = facts;
    this.#inflight = new UdpQueries(handlers, facts.limits.inflightMax);
  }

  /** Returns the endpoint it listens on. @throws DNS_LISTEN_FAILED */
  async start(endpoint: Endpoint): Promise<Endpoint> {
    try {
      this.#fd = openUdpSocket(endpoint, this.#facts.limits.receiveBufferBytes, sleepMs);
      this.#clientAddressBytes = socketAddressLength(endpoint.address);
      this.#address = endpoint.address;
      if (this.#facts.onDemand) this.#takeSocket();
      else await once(this.#startWorker(), "message");
      return { address: endpoint.address, port: localPort(this.#fd) };
    } catch (error) {
      throw listenFailed("UDP", endpoint, error);
    }
  }

  async stop(): Promise<void> {
    this.#restart?.cancel();
    this.#leaveSocket();
    this.#unfollow();
    Atomics.store(this.#words, word.stop, 1);
    const worker = this.#worker;
    this.#worker = undefined;
    if (worker) await once(worker, "exit");
    if (socketKeeper()) await this.#drain();
    if (this.#fd >= 0) closeSocket(this.#fd);
    this.#fd = -1;
  }

  /** Numbers of queries that the thread answered, passed on and dropped. */
  counts(): Readonly<Record<keyof typeof counter, number>> {
    const counters = sharedCounters(this.#shared);
    const read = (index: number) => Number(Atomics.load(counters, index));
    return {
      ready: read(counter.ready),
      passed: read(counter.passed),
      dropped: read(counter.dropped),
      limited: read(counter.limited),
    };
  }

  /** Answers the queries that were taken from the socket. The next process gets all others. */
  async #drain(): Promise<void> {
    for (let ms = 0; this.#inflight.size > 0 && ms < drainMs; ms += drainPollMs)
      await this.#facts.clock.sleep(drainPollMs);
  }

  /** Counts a query. Returns true if a thread is worth its memory now. */
  #countDemand(): boolean {
    const nowMs = this.#facts.clock.monotonicMs();
    if (nowMs - this.#window.fromMs > demand.withinMs) this.#window = { fromMs: nowMs, queries: 0 };
    return ++this.#window.queries >= demand.queries;
  }

  #startWorker(): Worker {
    const { bounds, limits, cookies, rate, onEnded } = this.#facts;
    Atomics.store(this.#words, word.passed, 0);
    const worker = new Worker(ownFile(import.meta.dirname, "worker.ts"), {
      workerData: {
        fd: this.#fd,
        clientAddressBytes: this.#clientAddressBytes,
        bounds,
        uses: this.#cache.uses,
        passedMax: limits.inflightMax,
        shared: this.#shared,
        seed: randomInt(1, 0x7fffffff),
        cookies,
        rate,
      } satisfies WorkerOptions,
    });
    this.#worker = guardEvents("answer a DNS query", worker);
    this.#exempt = [];
    this.#postExempt(worker);
    this.#unfollow = this.#cache.follow((step) => this.#post(worker, step));
    worker.on("message", (message: WorkerMessage) =>
      "limited" in message ? this.#handlers.onLimited(message.limited) : this.#take(message),
    );
    // The event `online` is too early: the thread has yet to load its modules.
    worker.once("message", () => this.#leaveSocket());
    worker.on("error", onEnded);
    worker.on("exit", () => {
      if (this.#worker !== worker) return;
      this.#worker = undefined;
      this.#unfollow();
      this.#restartLater();
      this.#takeSocket();
    });
    return worker;
  }

  /** After an upgrade, the thread's code is gone until the process restarts. */
  #tryWorker(): void {
    try {
      this.#startWorker();
    } catch (error) {
      this.#facts.onEnded(error);
      this.#restartLater();
    }
  }

  #restartLater(): void {
    this.#restart = this.#facts.clock.setTimer(this.#backoff.nextMs(), () => this.#tryWorker());
  }

  #takeSocket(): void {
    if (this.#address === undefined) return;
    this.#stopReceiving ??= receiveInEventLoop(this.#fd, this.#address, (query, client) => {
      this.#answer(query, client);
      if (!this.#worker && !this.#restart && this.#countDemand()) this.#tryWorker();
    });
  }

  #leaveSocket(): void {
    this.#stopReceiving?.();
    this.#stopReceiving = undefined;
  }

  #post(worker: Worker, step: WorkerStep): void {
    worker.postMessage(step);
    Atomics.add(this.#words, word.generation, 1);
  }

  #postExempt(worker: Worker): void {
    const ranges = this.#facts.exempt();
    if (ranges === this.#exempt) return;
    this.#exempt = ranges;
    this.#post(worker, { kind: "exempt", ranges });
  }

  #take(queries: PassedQueries): void {
    Atomics.sub(this.#words, word.passed, queries.length);
    if (this.#worker) this.#postExempt(this.#worker);
    for (const [query, client] of queries) this.#answer(query, client);
  }

  /** Guarded by itself, because the thread passes on many queries at once. */
  readonly #answer = guarded(
    "answer a DNS query",
    (query: Uint8Array, client: Uint8Array) => this.#reply(query, client),
    () => this.#handlers.onDropped(),
  );

  #reply(query: Uint8Array, client: Uint8Array): void {
    const ip = readSocketAddress(client);
    const cache = this.#handlers.cached(query, ip);
    if (cache === undefined) this.#general(query, client, ip);
    else if (cache !== "none") sendDatagram(this.#fd, cache, client);
  }

  #general(query: Uint8Array, client: Uint8Array, ip: Ip): void {
    this.#inflight.answer(query, ip, (reply) => {
      if (this.#fd >= 0) sendDatagram(this.#fd, reply, client);
    });
  }
}

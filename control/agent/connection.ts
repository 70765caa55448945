/**
 * One connection attempt to one server: connect, send the hello, receive the welcome, then exchange heartbeats until
 * the connection is lost. A connection is used once; the client creates the next one. Every kind of loss calls `onLost`
 * exactly once.
 *
 * Heartbeats follow the server's interval while the agent uses the connection, and `heartbeatIdleMs` otherwise. The timeout
 * for silence follows the interval. The first request of an idle agent restores both, so it notices a silent server as early.
 *
 * The handshake and the heartbeats measure the round trip, by which the timeouts of the connection grow.
 */
import { allowanceMs, type Clock, nextPassMs, RoundTrip, type Timer } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import type { UnaryInput, UnaryName, UnaryOutput } from "../control-service.ts";
import type { CallOptions } from "../grpc/grpc-client.ts";
import { inParts, type StreamedRequest, type StreamedResponse } from "../http-exchange.ts";
import type { ControlClientLimits } from "../limits.ts";
import type { AgentMessage, Heartbeat, Hello, ServerMessage, Welcome } from "../proto/gen/fabric_pb.ts";
import type { Channel, HttpStreamCall, SessionCall } from "./channel.ts";
import { HttpBatches, type HttpBatchesCall } from "./http-batches.ts";
import { exchangeStreams } from "./http-stream.ts";

export interface ConnectionEvents {
  /** Called for every message except the welcome. */
  readonly onMessage: (kind: ServerMessage["kind"]) => void;
  readonly onLost: (error: FabricError) => void;
  /** Current silence timeout for the intervals that the server requests, on a LAN. Default: `deadAfterMs`. */
  readonly silenceTimeoutMs?: (heartbeatIntervalMs: number, deadAfterMs: number) => number;
}

/** Number of heartbeats whose send time is kept for the renewals that refer to them. */
const heartbeatsKeptMax = 64;

export class Connection {
  readonly server: string;
  readonly #clock: Clock;
  readonly #limits: ControlClientLimits;
  readonly #events: ConnectionEvents;
  readonly #channel: Channel;
  /** Send times by sequence number. */
  readonly #heartbeats = new Map<bigint, { readonly sentAtMs: number; readonly roundTripMs: number }>();
  /** Closed with the connection, because a silent server would leave them open. */
  readonly #httpStreams = new Set<HttpStreamCall>();
  readonly #roundTrip = new RoundTrip();
  /** As the server reports it. */
  #storeRoundTripMs = 0;
  /** The round trip for which the server has confirmed that the node would outlive it. A longer one may not have reached it. */
  #confirmedRoundTripMs = 0;
  #batches: HttpBatches | undefined;
  #reaching: Promise<void> | undefined;
  #session: SessionCall | undefined;
  readonly #sessionOver = Promise.withResolvers<void>();
  /** Timeout for the welcome, then for the next heartbeat. */
  #timer: Timer | undefined;
  #silence: Timer | undefined;
  /** Both are set by the welcome. */
  #intervalsMs = { used: 0, idle: 0 };
  #silenceTimeoutMs: (() => number) | undefined;
  /** The timeout with which `#silence` was set. */
  #watchedTimeoutMs = 0;
  #isSilent = false;
  /** True if the agent has sent anything since its last heartbeat. */
  #wasUsed = true;
  #isIdle = false;
  #sequence = 0n;
  #lastContactAtMs = 0;
  /** On a slow path, a heartbeat waits behind long messages. Their parts show that the server is alive. */
  #lastDataAtMs = 0;
  /** First heartbeat since the last sign of life: when it was sent, and how much later than planned. */
  #unanswered = { sentAtMs: Number.NEGATIVE_INFINITY, delayMs: 0 };
  #welcomed: ((welcome: Welcome) => void) | undefined;
  #rejectOpen: ((error: FabricError) => void) | undefined;
  #lost: FabricError | undefined;

  constructor(
    server: string,
    channel: Channel,
    clock: Clock,
    limits: ControlClientLimits,
    events: ConnectionEvents,
  ) {
    this.server = server;
    this.#channel = channel;
    this.#clock = clock;
    this.#limits = limits;
    this.#events = events;
    channel.onData?.(() => {
      this.#lastDataAtMs = clock.monotonicMs();
    });
  }

  /** Monotonic time of the last message; 0 if there was none. */
  get lastContactAtMs(): number {
    return this.#lastContactAtMs;
  }

  /** True if the connection was lost because the server went silent. */
  get isSilent(): boolean {
    return this.#isSilent;
  }

  /** The additional time for a request that passes this connection and the server's store; 0 on a LAN. */
  get allowanceMs(): number {
    return allowanceMs(this.#roundTrip.ms) + allowanceMs(this.#storeRoundTripMs);
  }

  /** Reason for the loss. */
  get lost(): FabricError | undefined {
    return this.#lost;
  }

  /** Returns the monotonic send time of the heartbeat, if it is still kept. */
  sentAtMs(sequence: bigint): number | undefined {
    return this.#heartbeats.get(sequence)?.sentAtMs;
  }

  /** Connects to the server without sending a message. @throws CONTROL_UNAVAILABLE */
  reach(): Promise<void> {
    this.#reaching ??= this.#reach();
    return this.#reaching;
  }

  /** @throws the server's refusal, CONTROL_UNAVAILABLE, CONTROL_TIMEOUT */
  async open(hello: Hello): Promise<Welcome> {
    await this.reach();
    return new Promise((resolve, reject) => {
      this.#awaitWelcome();
      this.#welcomed = resolve;
      this.#rejectOpen = reject;
      this.#session = this.#channel.session();
      this.#session.read({
        message: (message) => this.#receive(message),
        ended: () => undefined,
        gone: (error) => {
          this.#sessionOver.resolve();
          this.#lose(error ?? this.#gone("it ended the session"));
        },
      });
      this.send({ case: "hello", value: hello });
    });
  }

  send(kind: AgentMessage["kind"]): void {
    if (this.#lost) return;
    this.#session?.write({ $typeName: "heddle.control.v1.AgentMessage", kind });
    if (kind.case !== "heartbeat") this.#noteUse();
  }

  /** @throws the server's error, CONTROL_UNAVAILABLE, CONTROL_TIMEOUT, the signal's reason */
  async call<Name extends UnaryName>(
    name: Name,
    request: UnaryInput<Name>,
    options: CallOptions,
  ): Promise<UnaryOutput<Name>> {
    options.signal?.throwIfAborted();
    if (this.#lost) throw this.#lost;
    this.#noteUse();
    return this.#channel.call(name, request, { ...options, timeoutMs: options.timeoutMs + this.allowanceMs });
  }

  /** @throws the server's error, CONTROL_UNAVAILABLE, the signal's reason */
  async stream(
    request: StreamedRequest & { readonly batchedId?: number },
    signal: AbortSignal | undefined,
    beside?: HttpBatchesCall,
  ): Promise<StreamedResponse> {
    if (this.#lost) throw this.#lost;
    this.#noteUse();
    const stream = this.#channel.httpStream(beside);
    this.#httpStreams.add(stream);
    stream.signal.addEventListener("abort", () => this.#httpStreams.delete(stream), { once: true });
    return exchangeStreams(stream, request, this.server, signal);
  }

  /** Opens the call at the first use, and again on a further connection. The server must have it. @throws CONTROL_UNAVAILABLE */
  batches(node: string): HttpBatches | undefined {
    if (this.#lost) throw this.#lost;
    this.#noteUse();
    const earlier = this.#batches;
    if (earlier?.isOver === false && !this.#channel.hasMovedFrom?.(earlier.call)) return earlier;
    earlier?.retire();
    const call = this.#channel.httpBatches?.();
    this.#batches =
      call &&
      new HttpBatches({
        call,
        node,
        server: this.server,
        timeoutMs: this.#limits.httpTimeoutMs,
        collect: (batchedId, { method, target, client }) =>
          this.stream(
            { node, method, target, headers: {}, body: inParts(""), batchedId },
            client.signal,
            call,
          ),
      });
    return this.#batches;
  }

  /** Applies a silence timeout that has become shorter since the last check. */
  recheckSilence(): void {
    if (this.#lost || !this.#silenceTimeoutMs) return;
    this.#silence?.cancel();
    this.#watchSilence(this.#silenceTimeoutMs, this.#clock.monotonicMs());
  }

  get streams(): number {
    return this.#httpStreams.size;
  }

  /** Closes the connection; `goodbye` tells the server that the node is leaving. No callback runs afterwards. */
  async close(goodbye: boolean): Promise<void> {
    if (this.#lost) return;
    if (goodbye) this.send({ case: "goodbye", value: { $typeName: "heddle.control.v1.Goodbye" } });
    this.#release(this.#gone("the client is closed"));
    if (goodbye && this.#session) {
      const timer = this.#clock.setTimer(goodbyeWaitMs, this.#sessionOver.resolve);
      this.#session.end();
      await this.#sessionOver.promise;
      timer.cancel();
    }
    this.#session?.cancel();
    this.#channel.close();
  }

  async #reach(): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    await this.#channel.reached(this.#limits.handshakeTimeoutMs).catch((error: unknown) => {
      this.#lose(isFabricError(error) ? error : this.#gone("it does not answer"));
    });
    if (this.#lost) throw this.#lost;
    this.#roundTrip.note((this.#clock.monotonicMs() - startMs) / handshakeRoundTrips);
  }

  #noteUse(): void {
    this.#wasUsed = true;
    if (!this.#isIdle) return;
    this.#sendHeartbeat();
    this.recheckSilence();
  }

  get #intervalMs(): number {
    return this.#isIdle ? this.#intervalsMs.idle : this.#intervalsMs.used;
  }

  #awaitWelcome(): void {
    this.#timer?.cancel();
    const timeoutMs = this.#limits.welcomeTimeoutMs + this.allowanceMs;
    this.#timer = this.#clock.setTimer(timeoutMs, () => this.#lose(this.#silent("welcome")));
  }

  #measure({ sequence, roundTripMs, allowsDistance }: Heartbeat): void {
    const sent = this.#heartbeats.get(sequence);
    if (sent) this.#roundTrip.note(this.#lastContactAtMs - sent.sentAtMs);
    this.#storeRoundTripMs = roundTripMs;
    this.#confirmedRoundTripMs = sent && allowsDistance ? sent.roundTripMs : 0;
    if (this.#welcomed) this.#awaitWelcome();
  }

  #receive({ kind }: ServerMessage): void {
    if (this.#lost) return;
    this.#lastContactAtMs = this.#clock.monotonicMs();
    if (kind.case === "heartbeat") this.#measure(kind.value);
    const welcomed = this.#welcomed;
    if (!welcomed) {
      this.#events.onMessage(kind);
      // Only heartbeats show the return of the server's store.
      if (kind.case === "storeLost") this.#noteUse();
      if (kind.case !== "heartbeat") return;
      // That store may have returned, or the round trip have shrunk. An idle process is spared the timer's wake-up.
      if (this.#isIdle || (this.#silenceTimeoutMs?.() ?? 0) < this.#watchedTimeoutMs) this.recheckSilence();
      return;
    }
    if (kind.case !== "welcome") return;
    this.#welcomed = undefined;
    const used = Math.max(kind.value.heartbeatIntervalMs, heartbeatFloorMs);
    const deadAfterMs = Math.max(kind.value.deadAfterMs, heartbeatFloorMs);
    const idle = Math.min(this.#limits.heartbeatIdleMs, deadAfterMs / idleHeartbeatsMin);
    this.#intervalsMs = { used, idle };
    this.#sendHeartbeat();
    this.#silenceTimeoutMs = () =>
      this.#lengthened(
        this.#events.silenceTimeoutMs?.(this.#intervalMs, deadAfterMs) ?? deadAfterMs,
        deadAfterMs,
      );
    this.#watchSilence(this.#silenceTimeoutMs);
    welcomed(kind.value);
  }

  /** An agent that can switch servers must do so while its node is alive, so it waits long only if the server allows for that. */
  #lengthened(silenceMs: number, deadAfterMs: number): number {
    const longMs = silenceMs + allowanceMs(this.#roundTrip.ms);
    if (silenceMs >= deadAfterMs) return longMs;
    return Math.min(longMs, Math.max(silenceMs + allowanceMs(this.#confirmedRoundTripMs), deadAfterMs / 2));
  }

  get #lastSignAtMs(): number {
    return Math.max(this.#lastContactAtMs, this.#lastDataAtMs);
  }

  /** The server only answers heartbeats, so the time by which this process delayed one is not the server's silence. */
  #silentSinceMs(): number {
    const { sentAtMs, delayMs } = this.#unanswered;
    const signAtMs = this.#lastSignAtMs;
    return sentAtMs > signAtMs ? Math.min(signAtMs + delayMs, sentAtMs) : signAtMs;
  }

  /**
   * Messages received before `sinceMs` do not count. Timers run before sockets are read, so the connection is given up
   * only at a second check, in the next turn of the event loop.
   */
  #watchSilence(timeoutMs: () => number, sinceMs = 0, isSecondCheck = false): void {
    this.#watchedTimeoutMs = timeoutMs();
    const dueMs = Math.max(this.#silentSinceMs(), sinceMs) + this.#watchedTimeoutMs;
    const leftMs = dueMs - this.#clock.monotonicMs();
    if (leftMs <= 0 && isSecondCheck) {
      this.#isSilent = true;
      this.#lose(this.#silent("heartbeat"));
      return;
    }
    this.#silence = this.#clock.setTimer(Math.max(leftMs, 0), () => {
      const nowMs = this.#clock.monotonicMs();
      // This process was delayed itself, so messages of the server may still be unread.
      if (leftMs > 0 && nowMs - dueMs > lateMs) this.#watchSilence(timeoutMs, nowMs);
      else this.#watchSilence(timeoutMs, sinceMs, leftMs <= 0);
    });
  }

  #sendHeartbeat(plannedAtMs?: number): void {
    this.#timer?.cancel();
    const nowMs = this.#clock.monotonicMs();
    const isAnswered = this.#unanswered.sentAtMs <= this.#lastSignAtMs;
    if (isAnswered)
      this.#unanswered = { sentAtMs: nowMs, delayMs: Math.max(0, nowMs - (plannedAtMs ?? nowMs)) };
    // On a long link, further packets let TCP repair a loss sooner.
    const maySlowDown = this.#roundTrip.ms === 0 && this.#intervalsMs.idle > this.#intervalsMs.used;
    this.#isIdle = !this.#wasUsed && (isAnswered ? maySlowDown : this.#isIdle);
    this.#wasUsed = false;
    this.#sequence += 1n;
    this.#heartbeats.set(this.#sequence, { sentAtMs: nowMs, roundTripMs: this.#roundTrip.ms });
    for (const old of this.#heartbeats.keys()) {
      if (this.#heartbeats.size <= heartbeatsKeptMax) break;
      this.#heartbeats.delete(old);
    }
    // On a congested stream a heartbeat would only queue; the messages before it show that the agent is alive.
    if (!this.#session?.isCongested) {
      const value = {
        $typeName: "heddle.control.v1.Heartbeat" as const,
        sequence: this.#sequence,
        roundTripMs: this.#roundTrip.ms,
        allowsDistance: false,
      };
      this.send({ case: "heartbeat", value });
    }
    const delayMs = this.#isIdle ? nextPassMs(this.#clock, this.#intervalMs) : this.#intervalMs;
    this.#timer = this.#clock.setTimer(delayMs, () => this.#sendHeartbeat(nowMs + delayMs));
  }

  #lose(error: FabricError): void {
    if (this.#lost) return;
    this.#release(error);
    this.#session?.cancel();
    this.#channel.close();
    this.#events.onLost(error);
  }

  #release(error: FabricError): void {
    this.#lost = error;
    this.#timer?.cancel();
    this.#silence?.cancel();
    for (const stream of this.#httpStreams) stream.cancel();
    this.#rejectOpen?.(error);
  }

  #silent(what: string): FabricError {
    return new FabricError(
      "CONTROL_TIMEOUT",
      `keep session: no ${what} from server ${this.server} in time; the agent retries automatically`,
      {
        details: { server: this.server },
      },
    );
  }

  #gone(reason: string): FabricError {
    return new FabricError(
      "CONTROL_UNAVAILABLE",
      `keep session: server ${this.server}: ${reason}; the agent retries automatically`,
      {
        details: { server: this.server },
      },
    );
  }
}

/** TCP, TLS and the settings of HTTP/2. */
const handshakeRoundTrips = 3;
/** Minimum heartbeat interval, whatever the server requests. */
const heartbeatFloorMs = 10;
/** Heartbeats of an idle agent within the time after which its server ends the session. */
const idleHeartbeatsMin = 6;
/** A timer that fires this late shows that the process was delayed. */
const lateMs = 100;
/** Time for the goodbye to reach the server. */
const goodbyeWaitMs = 1000;

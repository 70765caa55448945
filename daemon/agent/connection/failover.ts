/**
 * Hides a change of server from the clients of an agent, like Consul's `rpc_hold_timeout`.
 *
 * A failover begins when the agent starts, and when an agent that knows several servers loses its connection. It ends
 * with the next connection, when every server has failed once, or after `failoverHoldMs` and the allowance for distant
 * servers. Requests wait only during a failover, so they fail at once for the rest of an outage.
 *
 * Always holds: a write is sent at most once, and a read at most twice, because it may be what has stopped the server. Only
 * a blocking query or a barrier that has waited there for `failoverHoldMs` goes on. A response that has begun is not repeated.
 */
import {
  type ApiHandler,
  type ApiRequest,
  barrierPath,
  barrierTimeoutMs,
  boundedWaitMs,
  changed,
  pathOf,
} from "../../../api/index.ts";
import { type Clock, pause, type Timer } from "../../../base/clock/index.ts";
import { type ControlEvent, controlClientLimits, type ServerList } from "../../../control/index.ts";
import { parseGoDuration } from "../../../registry/index.ts";

export class Failover {
  readonly #servers: Pick<ServerList, "all">;
  readonly #clock: Clock;
  readonly #allowanceMs: () => number;
  /** Functions that release the waiting requests, in order of arrival. */
  readonly #held = new Set<() => void>();
  #running: { readonly untried: Set<string>; timer: Timer } | undefined;
  /** Identifies the current connection by the event that began it; undefined while there is none. */
  #connection: ControlEvent | undefined;

  constructor(servers: Pick<ServerList, "all">, clock: Clock, allowanceMs = () => 0) {
    this.#allowanceMs = allowanceMs;
    this.#servers = servers;
    this.#clock = clock;
  }

  /** Must get every event of the control client. */
  follow(event: ControlEvent): void {
    if (event.kind === "connected") {
      this.#connection = event;
      this.#end();
    } else if (event.kind === "disconnected") {
      this.#connection = undefined;
      if (this.#servers.all().length > 1) this.begin();
    } else if (event.kind === "refused") {
      this.#running?.untried.delete(event.address);
      if (this.#running?.untried.size === 0) this.#end();
    }
  }

  /** An agent calls this at its start, because it accepts clients before a slow server has welcomed it. */
  begin(): void {
    // The allowance is read late, because an agent that starts learns it from the server that it is joining.
    const timer = this.#clock.setTimer(controlClientLimits.failoverHoldMs, () => {
      const allowedMs = this.#allowanceMs();
      if (allowedMs > 0) running.timer = this.#clock.setTimer(allowedMs, () => this.#end());
      else this.#end();
    });
    const running = { untried: new Set(this.#servers.all()), timer };
    this.#running = running;
  }

  /** Returns a handler that holds requests during a failover, and repeats the reads that the failover interrupted. */
  around(forward: ApiHandler): ApiHandler {
    return (request) => {
      const send = () => forward(request);
      if (!isRepeatable(request)) return this.#running ? this.over(request.signal).then(send) : send();
      const repeat = (waitedMs: number) => forward(withRemainingWait(request, waitedMs));
      return this.across(send, repeat, request, (waitedMs) => hasWaitLeft(request, waitedMs));
    };
  }

  /**
   * Makes a call once no failover runs. If a failover interrupts it, `repeat` makes it at the next server.
   * @param client creates its signal on demand, which only a failover or a failure needs
   * @param isWaiting returns true if a call of this age only waits for a change, and may outlast several servers
   */
  async across<T>(
    call: () => Promise<T>,
    repeat: (waitedMs: number) => Promise<T> = call,
    client: Pick<ApiRequest, "signal"> = {},
    isWaiting: (waitedMs: number) => boolean = () => false,
  ): Promise<T> {
    if (this.#running) await this.over(client.signal);
    const firstAtMs = this.#clock.monotonicMs();
    for (let isFirst = true; ; isFirst = false) {
      const sentOn = this.#connection;
      const sentAtMs = this.#clock.monotonicMs();
      try {
        return await (isFirst ? call() : repeat(sentAtMs - firstAtMs));
      } catch (error) {
        const { signal } = client;
        const nowMs = this.#clock.monotonicMs();
        const hasLasted = nowMs - sentAtMs >= controlClientLimits.failoverHoldMs;
        const mayRepeat = isFirst || (hasLasted && isWaiting(nowMs - firstAtMs));
        if (!sentOn || signal?.aborted || !mayRepeat) throw error;
        // The calls of a connection may fail just before the client reports its loss.
        await pause(this.#clock, 0);
        await this.over(signal);
        if (!this.#connection || this.#connection === sentOn) throw error;
      }
    }
  }

  /** Resolves when no failover runs. @throws the reason of the signal */
  async over(signal?: AbortSignal): Promise<void> {
    if (!this.#running) return;
    signal?.throwIfAborted();
    const { promise, resolve } = Promise.withResolvers<void>();
    const release = () => resolve();
    this.#held.add(release);
    signal?.addEventListener("abort", release);
    await promise;
    this.#held.delete(release);
    signal?.removeEventListener("abort", release);
    signal?.throwIfAborted();
  }

  #end(): void {
    this.#running?.timer.cancel();
    this.#running = undefined;
    for (const release of this.#held) release();
  }
}

function isRepeatable({ method }: ApiRequest): boolean {
  return method === "GET" || method === "HEAD";
}

/** Returns how long a blocking query or a barrier waits, and the parameter that says so; undefined for other requests. */
function waitOf({ target }: ApiRequest): { readonly name: string; readonly ms: number } | undefined {
  const path = pathOf(target);
  const query = new URLSearchParams(target.slice(path.length + 1));
  const asked = (name: string) => parseGoDuration(query.get(name) ?? "");
  if (path === barrierPath) return { name: "timeout", ms: barrierTimeoutMs(asked("timeout")) };
  return query.has("index") ? { name: "wait", ms: boundedWaitMs(asked("wait")) } : undefined;
}

function hasWaitLeft(request: ApiRequest, waitedMs: number): boolean {
  return waitedMs < (waitOf(request)?.ms ?? 0);
}

/** Shortens the wait, because the client gives up soon after the time that it asked for. */
function withRemainingWait(request: ApiRequest, waitedMs: number): ApiRequest {
  const wait = waitOf(request);
  if (!wait) return request;
  const path = pathOf(request.target);
  // A wait of 0 would mean the default.
  const leftMs = Math.max(1, Math.round(wait.ms - waitedMs));
  const fields = request.target.slice(path.length + 1).split("&");
  const others = fields.filter((field) => field !== "" && !field.startsWith(`${wait.name}=`));
  const target = `${path}?${[`${wait.name}=${leftMs}ms`, ...others].join("&")}`;
  return changed(request, { target });
}

/**
 * A lock that can be shared with Consul's clients, held by a session with a TTL. It is lost when the keys no longer name
 * the session, or when the session was not renewed within its TTL. Holders and waiters survive a shorter outage of the API.
 */
import { type ApiClient, BlockingRead } from "../../api/index.ts";
import { systemClock as clock, pause } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { lockLimits } from "./limits.ts";
import { mutex } from "./mutex.ts";
import { type Contender, type LockProtocol, parseEntries } from "./protocol.ts";
import { semaphore } from "./semaphore.ts";

const { sessionTtlMs, retryMs } = lockLimits;
const renewMs = sessionTtlMs / 3;

export interface KeyLockOptions {
  readonly prefix: string;
  /** Name of the session. */
  readonly name: string;
  /** Maximum number of holders. */
  readonly limit: number;
}

export class KeyLock {
  readonly #client: ApiClient;
  readonly #session: string;
  readonly #protocol: LockProtocol;
  readonly #closed = new AbortController();
  readonly #lost = new AbortController();
  readonly #over = AbortSignal.any([this.#closed.signal, this.#lost.signal]);

  /** Creates the session. */
  static async open(client: ApiClient, { prefix, name, limit }: KeyLockOptions): Promise<KeyLock> {
    const spec = { Name: name, TTL: `${sessionTtlMs / 1000}s`, Behavior: limit > 1 ? "delete" : "release" };
    const { ID } = await client.json<{ readonly ID: string }>("PUT", "/v1/session/create", spec);
    const contender = { client, prefix, session: ID };
    return new KeyLock(contender, limit > 1 ? semaphore(contender, limit) : mutex(contender));
  }

  private constructor({ client, session }: Contender, protocol: LockProtocol) {
    this.#client = client;
    this.#session = session;
    this.#protocol = protocol;
    detach("renew the lock's session", this.#renew());
  }

  get isLost(): boolean {
    return this.#lost.signal.aborted;
  }

  /** Tries at least once. Returns false after the timeout, or when the signal aborts. @throws CLI_CONFLICT, errors of the API */
  async acquire(signal: AbortSignal, timeoutMs?: number): Promise<boolean> {
    const late = new AbortController();
    const timer = timeoutMs === undefined ? undefined : clock.setTimer(timeoutMs, () => late.abort());
    const stopped = AbortSignal.any([signal, this.#over]);
    const ended = AbortSignal.any([stopped, late.signal]);
    let outage: unknown;
    try {
      do {
        try {
          outage = undefined;
          if (await this.#contend(stopped, ended)) return !stopped.aborted;
        } catch (error) {
          if (!isOutage(error)) throw error;
          if (!ended.aborted) outage = error;
        }
        await pause(clock, retryMs, ended);
      } while (!ended.aborted);
    } finally {
      timer?.cancel();
    }
    if (outage !== undefined && !signal.aborted) throw outage;
    return false;
  }

  /** Resolves when the lock is lost; never after `close`. */
  async whenLost(): Promise<void> {
    const read = new BlockingRead(this.#client, this.#protocol.watched);
    while (!this.#over.aborted) {
      try {
        if (!this.#protocol.isHeld(parseEntries(await read.next(this.#over)))) this.#lost.abort();
      } catch {
        // While no server answers, the renewal decides.
        await pause(clock, retryMs, this.#over);
      }
    }
    if (!this.isLost) await new Promise<never>(() => undefined);
  }

  /** Releases the lock and ends the session. */
  async close(): Promise<void> {
    this.#closed.abort();
    try {
      await this.#protocol.release();
    } finally {
      await this.#client.send("PUT", `/v1/session/destroy/${this.#session}`);
    }
  }

  /** Tries now and after each change of the keys. Returns false if only time can help. */
  async #contend(stopReading: AbortSignal, stopWaiting: AbortSignal): Promise<boolean> {
    const read = new BlockingRead(this.#client, this.#protocol.watched);
    for (let signal = stopReading; ; signal = stopWaiting) {
      let entries: string | undefined;
      try {
        entries = await read.next(signal);
      } catch (error) {
        // With too many watchers, the waiter polls.
        if (isFabricError(error) && error.details["status"] === 429) return false;
        throw error;
      }
      const outcome = await this.#protocol.attempt(parseEntries(entries));
      if (outcome !== "busy") return outcome === "held";
    }
  }

  async #renew(): Promise<void> {
    const path = `/v1/session/renew/${this.#session}`;
    const lose = () => this.#lost.abort();
    let expiry = clock.setTimer(sessionTtlMs, lose);
    await pause(clock, renewMs, this.#over);
    while (!this.#over.aborted) {
      const sentMs = clock.monotonicMs();
      const signal = AbortSignal.any([this.#over, AbortSignal.timeout(renewMs)]);
      const response = await this.#client.exchange("PUT", path, undefined, signal).catch(() => undefined);
      if (response?.status === 404) lose();
      const isRenewed = response?.status === 200;
      if (isRenewed) {
        expiry.cancel();
        expiry = clock.setTimer(Math.max(0, sentMs + sessionTtlMs - clock.monotonicMs()), lose);
      }
      await pause(clock, isRenewed ? renewMs : retryMs, this.#over);
    }
    expiry.cancel();
  }
}

export function isOutage(error: unknown): boolean {
  if (!isFabricError(error)) return false;
  return (
    error.code === "API_UNREACHABLE" || error.code === "API_TIMEOUT" || Number(error.details["status"]) >= 500
  );
}

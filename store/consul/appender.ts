/**
 * Appends commands to the log, one entry at a time; each entry contains all queued commands.
 *
 * An entry is created at the next number if that key does not exist. If another server was faster, the entry is retried
 * unchanged behind that one, since it contains transactions and not their outcome. When no reply comes, the same entry
 * is sent to the same number again. This can succeed only once, so the outcome becomes known. A caller that times out
 * gets STORE_AMBIGUOUS if its command was sent, otherwise STORE_UNAVAILABLE. A write that Consul denies to the token
 * fails at once.
 *
 * Always holds: two attempts without progress between them are separated by a delay.
 */
import { Backoff, type Clock, type Timer } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { storeClosed } from "../core/state-store.ts";
import type { ConsulApi } from "./consul-api.ts";
import type { ConsulLimits } from "./limits.ts";
import { type Command, encodeCommand, encodeEntry, type Outcome } from "./log-entry.ts";
import type { LogKeys } from "./log-keys.ts";
import type { Replica } from "./replica.ts";

interface Waiting {
  readonly text: string;
  readonly timer: Timer;
  settle(outcome: Outcome): void;
}

export interface AppenderOptions {
  readonly api: ConsulApi;
  readonly keys: LogKeys;
  readonly clock: Clock;
  readonly limits: ConsulLimits;
  readonly pendingMax: number;
  readonly newId: () => string;
}

export class Appender {
  readonly #options: AppenderOptions;
  #queue: Waiting[] = [];
  #sent: readonly Waiting[] = [];
  #writer = "";
  #running: Promise<void> | undefined;
  #ended = false;

  constructor(options: AppenderOptions) {
    this.#options = options;
  }

  /** @throws STORE_LIMIT, STORE_UNAVAILABLE, STORE_AMBIGUOUS, and errors from applying the command */
  async append(replica: Replica, command: Command): Promise<unknown> {
    const { clock, limits, pendingMax } = this.#options;
    if (this.#ended) throw storeClosed("write to Consul");
    const text = encodeCommand(command);
    if (Buffer.byteLength(text) > limits.entryBytesMax) {
      throw new FabricError(
        "STORE_LIMIT",
        `store transaction: it needs ${text.length} bytes in Consul's log, more than entryBytesMax ${limits.entryBytesMax}`,
        { fix: "split it", details: { limit: "entryBytesMax", max: limits.entryBytesMax } },
      );
    }
    if (this.#queue.length >= pendingMax) {
      throw new FabricError(
        "STORE_UNAVAILABLE",
        `write to Consul: ${this.#queue.length} transactions are queued; try again later`,
        { details: { limit: "pendingTxnsMax", max: pendingMax } },
      );
    }
    return new Promise((resolve, reject) => {
      const waiting: Waiting = {
        text,
        timer: clock.setTimer(limits.requestTimeoutMs, () => this.#giveUp(waiting, reject)),
        settle: (outcome) => {
          waiting.timer.cancel();
          if (outcome.kind === "done") resolve(outcome.result);
          else reject(outcome.error);
        },
      };
      this.#queue.push(waiting);
      this.#running ??= this.#run(replica);
    });
  }

  /** Called for every entry that the replica applies. */
  applied(writer: string, outcomes: readonly Outcome[]): void {
    if (writer !== this.#writer) return;
    this.#writer = "";
    for (const [index, waiting] of this.#sent.entries()) waiting.settle(outcomes[index] as Outcome);
    this.#sent = [];
  }

  /** The sent entry may be part of a snapshot, so its outcome is unknown. */
  lost(): void {
    this.#refuse(ambiguous());
  }

  /** Resolves when no command is queued, after `requestTimeoutMs` at the latest. */
  async settled(): Promise<void> {
    const { clock, limits } = this.#options;
    const timeout = Promise.withResolvers<void>();
    const timer = clock.setTimer(limits.requestTimeoutMs, () => timeout.resolve());
    await Promise.race([this.#running, timeout.promise]);
    timer.cancel();
    this.end();
  }

  /** Stops sending. Callers whose command was sent get STORE_AMBIGUOUS. */
  end(): void {
    this.#ended = true;
    this.lost();
    const error = storeClosed("write to Consul");
    for (const waiting of this.#queue.splice(0)) waiting.settle({ kind: "refused", error });
  }

  #refuse(error: FabricError): void {
    this.#writer = "";
    for (const waiting of this.#sent) waiting.settle({ kind: "refused", error });
    this.#sent = [];
  }

  #giveUp(waiting: Waiting, reject: (error: FabricError) => void): void {
    const queued = this.#queue.indexOf(waiting);
    if (queued >= 0) {
      this.#queue.splice(queued, 1);
      reject(
        new FabricError("STORE_UNAVAILABLE", "write to Consul: the write timed out", {
          fix: "check the Consul agents",
        }),
      );
    } else {
      reject(ambiguous());
    }
  }

  async #run(replica: Replica): Promise<void> {
    // Waits one turn of the event loop, so that commands that arrive together share the first entry.
    await new Promise((resolve) => setImmediate(resolve));
    while (this.#queue.length > 0 && !this.#ended) {
      this.#sent = this.#take();
      this.#writer = this.#options.newId();
      await this.#place(
        replica,
        this.#writer,
        encodeEntry(
          this.#writer,
          this.#sent.map(({ text }) => text),
        ),
      );
    }
    // Runs in the same turn of the event loop, before another command can be queued.
    this.#running = undefined;
  }

  #take(): Waiting[] {
    const group: Waiting[] = [];
    let bytes = 0;
    for (const { text } of this.#queue) {
      bytes += Buffer.byteLength(text) + 1;
      if (group.length > 0 && bytes > this.#options.limits.entryBytesMax) break;
      group.push(this.#queue[group.length] as Waiting);
    }
    this.#queue = this.#queue.slice(group.length);
    return group;
  }

  async #place(replica: Replica, writer: string, text: string): Promise<void> {
    const { api, keys, clock, limits } = this.#options;
    const backoff = new Backoff(limits.retryMinMs, limits.retryMaxMs);
    /** An earlier attempt may still succeed. */
    let isUnsure = false;
    while (this.#writer === writer && !this.#ended) {
      const seq = replica.current.seq + 1;
      try {
        const index = await api.createGuarded(keys.entry(seq), text, replica.guards);
        if (index !== undefined) replica.apply(seq, { value: text, index });
        else await replica.catchUp();
        if (replica.current.seq >= seq) {
          backoff.reset();
          continue;
        }
      } catch (error) {
        if (isFabricError(error, "STORE_DENIED")) {
          this.#refuse(isUnsure ? ambiguous() : error);
          return;
        }
        // The entry may have been created; the next attempt finds out.
        isUnsure = true;
      }
      await clock.sleep(backoff.nextMs());
    }
  }
}

function ambiguous(): FabricError {
  return new FabricError(
    "STORE_AMBIGUOUS",
    "write to Consul: the outcome is unknown; read the current state before you write again",
  );
}

/**
 * Reads that wait for their topic to change, thousands at once. Each is one object, which the registry and its
 * deadline share.
 */
import { type Clock, type Deadline, Deadlines, type Due } from "../../base/clock/index.ts";
import type { Topic, Waiter } from "../../registry/index.ts";
import type { RegistryProgress } from "../access/guarded-reads.ts";
import type { ApiRequest } from "../http/request.ts";
import { clientOf } from "../http/request-client.ts";
import type { ReadMode } from "./read-mode.ts";

/** Duration of a blocking query without `wait`. */
export const waitDefaultMs = 300_000;
/** Maximum `wait`. Both durations are extended by up to a sixteenth. */
export const waitMaxMs = 600_000;

/** Clients accept a wait up to a sixteenth longer than requested; the deadlines already use a 64th of it. */
const jitterShare = 3 / 64;

/** Returns the duration of a query with this `wait`; 0 means the default. */
export function boundedWaitMs(waitMs: number | undefined): number {
  return Math.min(waitMs || waitDefaultMs, waitMaxMs);
}

export class LongPolls {
  readonly registry: RegistryProgress;
  readonly deadlines: Deadlines;
  readonly #random: () => number;

  constructor(registry: RegistryProgress, clock: Clock, random: () => number) {
    this.registry = registry;
    this.deadlines = new Deadlines(clock);
    this.#random = random;
  }

  /**
   * Resolves when the topic's index exceeds `index` or the time is over; 0 ms means the default time. Rejects when
   * the request's signal aborts, with REGISTRY_LIMIT and REGISTRY_CLOSED, and unless the read is stale with STORE_UNAVAILABLE.
   */
  wait(topic: Topic, index: number, waitMs: number, request: ApiRequest, mode: ReadMode): Promise<void> {
    const { signal } = request;
    const client = clientOf(request);
    const stretchedMs = boundedWaitMs(waitMs) * (1 + this.#random() * jitterShare);
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const read = new WaitingRead(this, topic, index, client, mode !== "stale", resolve, reject);
      signal?.addEventListener("abort", () => read.cancel(signal.reason), { once: true });
      read.begin(stretchedMs);
    });
  }
}

class WaitingRead implements Waiter, Due {
  readonly topic: Topic;
  readonly index: number;
  readonly client: string;
  readonly needsStore: boolean;
  readonly #owner: LongPolls;
  readonly #resolve: () => void;
  readonly #reject: (reason: unknown) => void;
  readonly #deadline: Deadline;

  constructor(
    owner: LongPolls,
    topic: Topic,
    index: number,
    client: string,
    needsStore: boolean,
    resolve: () => void,
    reject: (reason: unknown) => void,
  ) {
    this.#owner = owner;
    this.topic = topic;
    this.index = index;
    this.client = client;
    this.needsStore = needsStore;
    this.#resolve = resolve;
    this.#reject = reject;
    this.#deadline = owner.deadlines.of(this);
  }

  /** @throws REGISTRY_LIMIT, REGISTRY_CLOSED, STORE_UNAVAILABLE */
  begin(delayMs: number): void {
    this.#owner.registry.park(this);
    this.#deadline.set(delayMs);
  }

  changed(): void {
    this.#deadline.cancel();
    this.#resolve();
  }

  ended(reason: unknown): void {
    this.#deadline.cancel();
    this.#reject(reason);
  }

  /** The answer says that nothing has changed until now, which only the store can confirm. */
  due(): void {
    const { registry } = this.#owner;
    registry.leave(this);
    if (this.needsStore && !registry.isAlwaysCurrent)
      registry.barrier().then(this.#resolve).catch(this.#reject);
    else this.#resolve();
  }

  /** Does nothing after the end of the wait. */
  cancel(reason: unknown): void {
    this.#owner.registry.leave(this);
    this.ended(reason);
  }
}

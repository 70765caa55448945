/**
 * Group commit: everything that is queued during one commit goes into the next, so all waiting callers share the cost
 * of one fsync. A single transaction waits for one fsync; 64 concurrent ones share it.
 *
 * Always holds: a job completes only after a commit with its changes has returned, in the order of submission. When a
 * commit fails, its jobs and all queued ones fail, since they were computed on top of it. After a commit with an
 * unknown outcome, nothing more is written.
 */

import { FabricError } from "../../base/errors/index.ts";
import type { StoreLimits } from "../core/limits.ts";
import { eventBytes } from "../core/watch-hub.ts";
import type { StoreEvent } from "../store.ts";
import type { Changes, ItemRow, LeaseRow } from "./protocol.ts";

export type CommitOutcome =
  | { readonly kind: "committed" }
  /** Certainly not written; the next commit may succeed. */
  | { readonly kind: "undone"; readonly error: FabricError }
  /** Possibly written; only reopening the file can tell. */
  | { readonly kind: "unknown"; readonly error: FabricError };

export interface Disk {
  commit(changes: Changes): Promise<CommitOutcome>;
  close(): Promise<void>;
}

export interface Job {
  readonly revision: number;
  readonly events: readonly StoreEvent[];
  readonly leaseGranted?: LeaseRow;
  readonly leaseEnded?: string;
  done(): void;
  fail(error: FabricError): void;
}

export class GroupCommit {
  readonly #disk: Disk;
  readonly #limits: StoreLimits;
  readonly #onFailure: () => void;
  readonly #isEager: boolean;
  #queue: Job[] = [];
  #queueBytes = 0;
  #running: Promise<void> | undefined;
  #broken: FabricError | undefined;

  /** `onFailure` runs after the jobs have failed and before another job can be submitted. */
  constructor(disk: Disk, limits: StoreLimits, onFailure: () => void, isEager = false) {
    this.#isEager = isEager;
    this.#disk = disk;
    this.#limits = limits;
    this.#onFailure = onFailure;
  }

  /** The reason why nothing more is written. */
  get broken(): FabricError | undefined {
    return this.#broken;
  }

  /** @throws STORE_UNAVAILABLE when the queue is full, or after an unknown outcome */
  assertRoom(): void {
    if (this.#broken) throw this.#broken;
    const { pendingTxnsMax, pendingBytesMax } = this.#limits;
    if (this.#queue.length < pendingTxnsMax && this.#queueBytes < pendingBytesMax) return;
    throw new FabricError(
      "STORE_UNAVAILABLE",
      `write to store: ${this.#queue.length} transactions are queued for the disk; try again later`,
      { details: { pendingTxnsMax, pendingBytesMax } },
    );
  }

  submit(job: Job): void {
    this.#queue.push(job);
    this.#queueBytes += eventBytes(job.events);
    this.#running ??= this.#run();
  }

  /** Resolves when the queue is empty. */
  async settled(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    // Requests of one turn of the event loop share the first commit; if eager, only writes submitted together do.
    await (this.#isEager ? Promise.resolve() : new Promise((resolve) => setImmediate(resolve)));
    while (this.#queue.length > 0) {
      const group = this.#queue;
      this.#queue = [];
      this.#queueBytes = 0;
      const changes = netChanges(group);
      const outcome = changes ? await this.#disk.commit(changes) : ({ kind: "committed" } as const);
      if (outcome.kind === "committed") for (const job of group) job.done();
      else this.#fail(group, outcome);
    }
    this.#running = undefined;
  }

  #fail(group: readonly Job[], outcome: Exclude<CommitOutcome, { kind: "committed" }>): void {
    const queued = this.#queue;
    this.#queue = [];
    this.#queueBytes = 0;
    let error = outcome.error;
    if (outcome.kind === "unknown") {
      const why = `a write failed and its outcome is unknown (${error.message})`;
      const fix = "check the disk and restart";
      error = new FabricError("STORE_AMBIGUOUS", `write to store: ${why}`, { fix, cause: outcome.error });
      this.#broken = new FabricError("STORE_UNAVAILABLE", `write to store: earlier ${why}`, {
        fix,
        cause: outcome.error,
      });
    }
    this.#onFailure();
    for (const job of group) job.fail(error);
    for (const job of queued) job.fail(this.#broken ?? error);
  }
}

/** The net changes of a group; undefined when there are none. */
function netChanges(group: readonly Job[]): Changes | undefined {
  const items = new Map<string, ItemRow | undefined>();
  const granted = new Map<string, LeaseRow>();
  const ended = new Set<string>();
  for (const { events, leaseGranted, leaseEnded } of group) {
    for (const event of events) {
      if (event.kind === "put") items.set(event.item.key, { ...event.item, lease: event.item.lease ?? null });
      else items.set(event.key, undefined);
    }
    if (leaseGranted) granted.set(leaseGranted.id, leaseGranted);
    if (leaseEnded !== undefined) ended.add(leaseEnded);
  }
  if (items.size + granted.size + ended.size === 0) return undefined;
  const puts: ItemRow[] = [];
  const deletes: string[] = [];
  for (const [key, row] of items) {
    if (row) puts.push(row);
    else deletes.push(key);
  }
  const revision = group.at(-1)?.revision ?? 0;
  return { revision, puts, deletes, leasesGranted: [...granted.values()], leasesEnded: [...ended] };
}

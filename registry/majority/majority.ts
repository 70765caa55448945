/**
 * Lets a majority of the servers confirm a read in place of etcd (docs/internals/invariants.md#a-majority-confirms-reads).
 * The servers tell each other the highest revision of which they have heard. `spread` gives a revision to a majority before a
 * client learns of it, `confirm` asks a majority, and any two majorities share a server.
 *
 * Always holds: after `spread` has resolved at any server, every `confirm` that begins later waits for all revisions that this
 * server had seen. Timers only choose between ways that are both right, or end a request with an error.
 *
 * Cost: one message and its answer per round with three servers. Concurrent requests share a round, and an idle server sends nothing.
 */
import { allowanceMs, type Clock, waitInBackground } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { readKeys, SharedRound, type Store } from "../../store/index.ts";
import { seatsKey } from "../keys.ts";
import type { Registry } from "../registry.ts";
import { confirmTimeoutMs } from "../wait/freshness.ts";
import { decodeSeats, isComplete, majorityOf, type SeatsEntry } from "./seats.ts";

const action = "ask another server for its revision";
/** Time after which a round also asks the servers that it has spared. */
const hedgeMs = 20;
/** Time for the watch to deliver a revision, after which the store is asked. That also replaces a stalled watch. */
const lagMaxMs = 200;

/** The one message between servers. An answer repeats the term only if its sender still confirms reads in it. */
export type RevisionNote = readonly [process: string, term: number, revision: number];

export interface RevisionLink {
  /** Returns undefined if the link has closed, which it also does if the answer is overdue. */
  ask(note: RevisionNote): Promise<RevisionNote | undefined>;
}

export interface MajorityOptions {
  readonly registry: Pick<
    Registry,
    "index" | "seats" | "storeId" | "applied" | "barrier" | "contact" | "contactTimeMs" | "onChange"
  >;
  readonly store: Store;
  readonly clock: Clock;
  /** The id of this process's pulse. */
  readonly process: string;
  /** Returns the highest revision that the store has returned to this process. */
  readonly storeRevision: () => number;
  /** Called when a round has failed, after which this server must vacate its seat. */
  readonly onLeft: () => void;
}

export class Majority {
  /** The open links to the other servers, by process. A server that has answered first stands first. */
  readonly links = new Map<string, RevisionLink>();
  readonly #options: MajorityOptions;
  readonly #rounds = new SharedRound(() => this.#exchange());
  /** The highest revision that each other process is known to have heard. */
  readonly #heardBy = new Map<string, number>();
  #heard = 0;
  /** This process confirms no read in this term, or in an earlier one. */
  #leftTerm = 0;
  #seats: SeatsEntry | undefined;
  #holders: readonly string[] = [];
  #changed = Promise.withResolvers<void>();
  /** In the registry's contact time, because no server can leave its seat without the store. */
  #changedAtMs = 0;

  constructor(options: MajorityOptions) {
    this.#options = options;
    this.#readSeats();
    options.registry.onChange(() => this.#readSeats());
  }

  /** The record of this store, as of the registry's revision or a later one. */
  get seats(): SeatsEntry | undefined {
    return this.#seats;
  }

  /** The term in which this server confirms reads with the others; undefined while the store does. */
  get term(): number | undefined {
    const { seats } = this;
    if (!seats || seats.revision <= this.#leftTerm || !isComplete(seats)) return undefined;
    return this.#holders.includes(this.#options.process) ? seats.revision : undefined;
  }

  /** The members whose servers have neither answered nor left for so long that this one refuses requests. */
  get absent(): readonly string[] {
    const { registry, process } = this.#options;
    const { seats } = this;
    if (seats?.size === undefined || this.term !== undefined) return [];
    const isOverdue = registry.contactTimeMs() - this.#changedAtMs > this.#timeoutMs();
    if (!isOverdue || !registry.contact().following) return [];
    return Object.keys(seats.taken).filter((member) => seats.taken[member] !== process);
  }

  /** Must precede the write that vacates this server's seat. */
  leave(): void {
    const { seats } = this;
    if (seats?.size === undefined || seats.revision <= this.#leftTerm) return;
    this.#leftTerm = seats.revision;
    this.#changedAtMs = this.#options.registry.contactTimeMs();
  }

  answer(note: RevisionNote): RevisionNote {
    const [, term] = note;
    this.#hear(note);
    return [this.#options.process, term > this.#leftTerm ? term : 0, this.#known()];
  }

  /** Resolves when memory has every revision that a client can have seen. @throws as `Registry.barrier` */
  confirm(): Promise<void> {
    const { registry } = this.#options;
    // Without the store, a read fails as before, even if two servers still agree with each other.
    if (this.term === undefined || registry.contact().lastContactMs > this.#timeoutMs())
      return this.#askStore();
    return this.#rounds.join().then(async (revision) => {
      if (revision === undefined || (revision > registry.index && !(await this.#arrives(revision))))
        await this.#askStore();
    });
  }

  /**
   * Resolves when no later read can miss what this server has seen so far. Returns undefined if that holds already.
   * @throws STORE_UNAVAILABLE, STORE_CLOSED
   */
  spread(): Promise<void> | undefined {
    const revision = this.#seen();
    if (this.#isSpread(revision)) return undefined;
    if (this.absent.length > 0) return Promise.reject(withoutMajority());
    return waitInBackground(this.#options.clock, this.#timeoutMs(), this.#spread(revision)).then(
      (isSpread) => {
        if (!isSpread) throw withoutMajority();
      },
    );
  }

  async #spread(revision: number): Promise<true> {
    while ((await this.#rounds.join()) === undefined) {
      if (!(await this.#arrives(revision)) && !(await this.#isFormedInStore())) break;
      if (this.#isSpread(revision)) break;
      if (this.term === undefined) await this.#changed.promise;
    }
    return true;
  }

  /** Every later term begins above the revision of memory, so a record that gathers asks for nothing. */
  #isSpread(revision: number): boolean {
    const { registry, process } = this.#options;
    if (revision > registry.index) return false;
    const size = this.seats?.size;
    if (size === undefined) return true;
    const hasHeard = (holder: string) => holder === process || (this.#heardBy.get(holder) ?? 0) >= revision;
    return this.#holders.filter(hasHeard).length >= majorityOf(size);
  }

  /** Returns the highest revision of a majority that is still in this term, all of which has then heard this server's. */
  #exchange(): Promise<number | undefined> {
    const { term } = this;
    if (term === undefined) return Promise.resolve(undefined);
    const { clock, process, onLeft } = this.#options;
    const note = [process, term, this.#known()] as const;
    const spared = [...this.links].filter(([other]) => this.#holders.includes(other));
    let missing = majorityOf(this.#holders.length) - 1;
    const { promise, resolve } = Promise.withResolvers<number | undefined>();
    const fail = () => {
      if (this.term === term) this.leave();
      resolve(undefined);
      onLeft();
    };
    const late = new Map(spared.splice(0, missing));
    const ask = async ([other, link]: readonly [string, RevisionLink]) => {
      const answer = await link.ask(note);
      if (answer?.[1] !== term) return fail();
      this.#hear(answer);
      late.delete(other);
      if (--missing !== 0) return;
      for (const [each, slow] of late) if (this.links.delete(each)) this.links.set(each, slow);
      resolve(Math.max(term, this.#known()));
    };
    if (late.size < missing) fail();
    else for (const each of late) detach(action, ask(each));
    const hedge = clock.setTimer(hedgeMs, () => {
      for (const each of spared) detach(action, ask(each));
    });
    return promise.finally(() => hedge.cancel());
  }

  #readSeats(): void {
    const { registry } = this.#options;
    const seats = registry.seats?.store === registry.storeId ? registry.seats : undefined;
    if (seats === this.#seats) return;
    this.#seats = seats;
    this.#holders = Object.values(seats?.taken ?? {});
    this.#changedAtMs = registry.contactTimeMs();
    for (const process of this.#heardBy.keys())
      if (!this.#holders.includes(process)) this.#heardBy.delete(process);
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  #hear([process, , revision]: RevisionNote): void {
    this.#heard = Math.max(this.#heard, revision);
    this.#heardBy.set(process, Math.max(this.#heardBy.get(process) ?? 0, revision));
  }

  #seen(): number {
    return Math.max(this.#options.registry.index, this.#options.storeRevision());
  }

  #known(): number {
    return Math.max(this.#heard, this.#seen());
  }

  async #arrives(revision: number): Promise<boolean> {
    const { registry, clock } = this.#options;
    const waitMs = lagMaxMs + allowanceMs(registry.contact().roundTripMs);
    await waitInBackground(clock, waitMs, registry.applied(revision));
    return registry.index >= revision;
  }

  async #askStore(): Promise<void> {
    await this.#options.registry.barrier();
    if (this.absent.length > 0) throw withoutMajority();
  }

  /** Memory may be far behind, for example while it loads a restored store. */
  async #isFormedInStore(): Promise<boolean> {
    const { store, registry } = this.#options;
    const [item] = await readKeys(store, [seatsKey]);
    const seats = item && decodeSeats(item.value);
    return seats?.store === registry.storeId && seats.size !== undefined;
  }

  #timeoutMs(): number {
    return confirmTimeoutMs + allowanceMs(this.#options.registry.contact().roundTripMs);
  }
}

function withoutMajority(): FabricError {
  return new FabricError("STORE_UNAVAILABLE", "confirm the answer: no majority of the servers responds", {
    fix: "see `heddle server ls`, use another server, or read with ?stale or --stale",
  });
}

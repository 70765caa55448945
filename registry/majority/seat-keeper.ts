/**
 * Keeps this server's links to the others, and its seat in their record (seats.ts).
 *
 * Always holds: this server has a seat only while all servers run, vote in etcd and answer it. The loss of one server thus
 * returns the fabric to etcd's confirmations, and the loss of a second one finds no majority to break.
 */
import { backoffMs, type Clock, pause, Runner, waitInBackground } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { putRecord, type Store } from "../../store/index.ts";
import { seatsKey } from "../keys.ts";
import type { Registry } from "../registry.ts";
import { type ServerEntry, serverService } from "../servers/server-record.ts";
import { topicKey } from "../wait/topic.ts";
import type { Majority, RevisionLink } from "./majority.ts";
import { nextSeats, type SeatHolder, type Seats, withoutSeat } from "./seats.ts";

/** Events start most passes. The interval finds a new voter, and the end of an upgrade. */
const passEveryMs = 5000;
const dialAgain = { minMs: 250, maxMs: 60_000 } as const;
/** Time for a stopping server to vacate its seat. */
const leaveMs = 1000;
const attemptsMax = 8;
/** With fewer servers, the loss of any one would leave no majority. */
const serversMin = 3;

const watchedTopics = [topicKey({ kind: "seats" }), topicKey({ kind: "service", name: serverService })];

export interface OpenLink extends RevisionLink {
  readonly closed: Promise<void>;
  close(): void;
}

export interface SeatKeeperOptions {
  readonly majority: Majority;
  readonly registry: Pick<Registry, "seats" | "storeId" | "servers" | "applied" | "onChange">;
  readonly store: Pick<Store, "txn">;
  readonly clock: Clock;
  /** Returns undefined while this server's member of etcd has no id. */
  readonly self: () => Omit<SeatHolder, "store"> | undefined;
  /** Returns the number of etcd's members if all of them vote, and the fabric's level allows the record. */
  readonly voters: () => number | undefined;
  /** Returns undefined if that server's process does not answer at any of its addresses. */
  readonly dial: (server: ServerEntry) => Promise<OpenLink | undefined>;
}

export class SeatKeeper {
  readonly #options: SeatKeeperOptions;
  readonly #runner: Runner;
  readonly #unsubscribe: () => void;
  /** Ends the link to each other process, or the attempts to reach it. */
  readonly #dialing = new Map<string, AbortController>();
  #isClosed = false;

  constructor(options: SeatKeeperOptions) {
    const { registry, clock } = options;
    this.#options = options;
    this.#runner = new Runner({
      action: "agree with the other servers on who confirms reads",
      clock,
      pass: () => this.#pass(),
      intervalMs: passEveryMs,
      retryMs: dialAgain.minMs,
      retryMaxMs: 1000,
      hasOwnStatus: true,
    });
    this.#unsubscribe = registry.onChange(({ topics }) => {
      if (watchedTopics.some((topic) => topics.has(topic))) this.request();
    });
    this.request();
  }

  request(): void {
    this.#runner.request();
  }

  /** Vacates the seat of a server that the operator has declared lost, unless it runs. @throws errors of the store */
  forget(member: string): Promise<void> {
    const { registry } = this.#options;
    return this.#change((seats) => {
      const isRunning = registry.servers().some(({ pulse }) => pulse === seats?.taken[member]);
      return seats && !isRunning ? withoutSeat(seats, member) : undefined;
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#unsubscribe();
    this.#runner.request();
    await waitInBackground(this.#options.clock, leaveMs, this.#runner.caughtUp());
    this.#runner.stop();
    this.#dial([]);
    this.#options.majority.leave();
  }

  #pass(): Promise<void> {
    const { majority, registry, self, voters } = this.#options;
    return this.#change((seats) => {
      const own = self();
      if (!own) return undefined;
      const servers = registry.servers();
      const others = servers.filter(({ pulse }) => pulse !== own.process);
      const isWhole =
        servers.length >= serversMin && servers.length === voters() && others.length === servers.length - 1;
      this.#dial(isWhole && !this.#isClosed ? others : []);
      const hasLeft = seats?.size !== undefined && majority.term === undefined;
      const isReady = isWhole && !hasLeft && others.every(({ pulse = "" }) => majority.links.has(pulse));
      const group = isReady ? servers.map(({ pulse = "" }) => pulse) : undefined;
      const next = nextSeats(seats, { ...own, store: registry.storeId }, group);
      if (next) majority.leave();
      return next;
    });
  }

  async #change(decide: (seats: Seats | undefined) => Seats | undefined): Promise<void> {
    const { majority, registry, store } = this.#options;
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const next = decide(majority.seats);
      if (!next) return;
      const compare = [{ key: seatsKey, modRevision: registry.seats?.revision ?? 0 }];
      const { revision } = await store.txn({ compare, success: [putRecord(seatsKey, next)] });
      await registry.applied(revision);
    }
  }

  #dial(servers: readonly ServerEntry[]): void {
    for (const [process, ending] of this.#dialing) {
      if (servers.some(({ pulse }) => pulse === process)) continue;
      this.#dialing.delete(process);
      this.#options.majority.links.delete(process);
      ending.abort();
    }
    for (const { pulse } of servers) {
      if (pulse === undefined || this.#dialing.has(pulse)) continue;
      const ending = new AbortController();
      this.#dialing.set(pulse, ending);
      detach("keep a link to another server", this.#keepLink(pulse, ending.signal));
    }
  }

  async #keepLink(process: string, signal: AbortSignal): Promise<void> {
    const { majority, registry, clock, dial } = this.#options;
    for (let failures = 0; !signal.aborted; failures++) {
      const server = registry.servers().find(({ pulse }) => pulse === process);
      const link = server && (await dial(server));
      if (link && signal.aborted) link.close();
      else if (link) {
        const openedAtMs = clock.monotonicMs();
        signal.addEventListener("abort", link.close);
        majority.links.set(process, link);
        this.request();
        await link.closed;
        signal.removeEventListener("abort", link.close);
        if (majority.links.get(process) === link) majority.links.delete(process);
        this.request();
        // A link that keeps breaking must not keep changing the record.
        if (clock.monotonicMs() - openedAtMs > dialAgain.maxMs) failures = 0;
      }
      await pause(clock, backoffMs(dialAgain.minMs, dialAgain.maxMs, failures), signal);
    }
  }
}

/** Flows in bounded memory. Connections that differ only in the client's port are one flow. */
import type { Connection } from "../../../kernel/index.ts";
import { fairShare } from "../collector/fair-share.ts";
import { flowLogLimits } from "../collector/limits.ts";

export interface Refusal {
  readonly rule: string;
  readonly reason: string;
  readonly policies?: readonly string[];
  /** The policies are in audit mode, so the packet has passed. */
  readonly isAudit?: boolean;
}

export interface FlowRecord {
  /** The latest connection. */
  readonly connection: Connection;
  /** Absent for a flow to which no policy objects. */
  readonly refusal?: Refusal;
  /** The name in a DNS query. */
  readonly query?: string;
  /** The names that the client had looked up for the destination. Its container may end before the answer. */
  readonly names?: readonly string[];
  /** Its source; sources that a sender can invent have one share together. */
  readonly share: string;
  readonly atMs: number;
  /** Start of the time for which the record is shown, if that is later than `atMs`. */
  readonly keptAtMs?: number;
  readonly count: number;
  readonly open: number;
  /** No connection of the flow got a reply, so the packet filter checks each of its packets again. */
  readonly isUnreplied?: boolean;
}

/** Returns the records that the reader of a table wants. It is too slow to run for each connection. */
export type Sieve = (records: readonly FlowRecord[]) => readonly FlowRecord[];

export class FlowTable {
  #records = new Map<string, FlowRecord>();
  readonly #sieve: Sieve;
  /** The records before this position have passed the sieve. */
  #sieved = 0;
  /** By share, the time of its newest flow that was dropped. */
  readonly #droppedAtMs = new Map<string, number>();
  /** Records before this time are not shown any more. */
  #oldestMs = Number.NEGATIVE_INFINITY;
  /** Number of wanted flows that were dropped for lack of room. */
  evicted = 0;

  constructor(sieve: Sieve = (records) => records) {
    this.#sieve = sieve;
  }

  add(record: FlowRecord): void {
    const key = keyOf(record);
    const known = this.#records.get(key);
    this.#records.set(key, known && this.#isShown(known) ? merged(known, record) : record);
    if (this.#records.size <= flowLogLimits.flowsKeptMax) return;
    for (const [other, each] of this.#records) if (!this.#isShown(each)) this.#records.delete(other);
    if (this.#records.size <= flowLogLimits.flowsKeptMax) return;
    const all = this.records();
    const wanted = [...all.slice(0, this.#sieved), ...this.#sieve(all.slice(this.#sieved))];
    // A quarter at a time, so that a flood does not sort the table for each flow.
    const kept = fairShare(wanted, (flowLogLimits.flowsKeptMax * 3) / 4);
    this.evicted += wanted.length - kept.length;
    this.#sieved = kept.length;
    this.#droppedAtMs.clear();
    const stays = new Set(kept);
    for (const { share, atMs } of wanted.filter((each) => !stays.has(each)))
      this.#droppedAtMs.set(share, Math.max(atMs, this.#droppedAtMs.get(share) ?? 0));
    this.#records = new Map(kept.map((each) => [keyOf(each), each]));
  }

  /**
   * Adds a part of a long list, and leaves little garbage in V8's old generation, which grows fourfold before it is collected.
   * A record that the table would drop again does not enter it. The others enter as copies: once the first objects of a
   * literal have survived, V8 creates all further ones in the old generation.
   */
  addListed(records: readonly FlowRecord[]): void {
    for (const record of this.#sieve(records)) {
      const isLate = record.atMs <= (this.#droppedAtMs.get(record.share) ?? -Infinity);
      if (isLate && !this.#records.has(keyOf(record))) this.evicted++;
      else this.add({ ...record, connection: { ...record.connection } });
    }
  }

  records(): FlowRecord[] {
    return [...this.#records.values()];
  }

  /** Returns a function that says whether a record that counts has these ends, at about that time or later. */
  finder(counts: (record: FlowRecord) => boolean): (connection: Connection, atMs: number) => boolean {
    let byEnds: ReadonlyMap<string, readonly FlowRecord[]> | undefined;
    return (connection, atMs) => {
      byEnds ??= Map.groupBy(this.records().filter(counts), (record) => endsOf(record.connection));
      const records = byEnds.get(endsOf(connection)) ?? [];
      return records.some((record) => record.atMs >= atMs - flowLogLimits.sameTimeMs);
    };
  }

  /** Older records stay until their room is needed, because the clock that makes them look old may be wrong. */
  expire(beforeMs: number): void {
    this.#oldestMs = beforeMs;
  }

  recordsSince(atMs: number): FlowRecord[] {
    this.expire(atMs);
    return this.records().filter((record) => this.#isShown(record));
  }

  #isShown({ atMs, keptAtMs = atMs }: FlowRecord): boolean {
    return keptAtMs >= this.#oldestMs;
  }
}

function endsOf({ protocol, source, destination, destinationPort }: Connection): string {
  return `${protocol} ${source} ${destination} ${destinationPort}`;
}

function keyOf({ connection, refusal, query }: FlowRecord): string {
  const { dialled, isPickedUp } = connection;
  return `${endsOf(connection)} ${dialled?.address} ${dialled?.port} ${refusal?.rule} ${refusal?.policies} ${refusal?.isAudit} ${query} ${!refusal && isPickedUp}`;
}

function merged(a: FlowRecord, b: FlowRecord): FlowRecord {
  return {
    ...(a.atMs > b.atMs ? a : b),
    count: a.count + b.count,
    open: a.open + b.open,
    isUnreplied: a.isUnreplied === true && b.isUnreplied === true,
  };
}

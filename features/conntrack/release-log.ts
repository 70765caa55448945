/**
 * Publishes the addresses whose containers have ended on this node, so that other nodes delete their flows with them.
 *
 * The record has the last `releasesMax` addresses as tags, and the count of all so far. A reader that was away finds its
 * place by the count. The journal keeps the log over restarts.
 */
import { randomUUID } from "node:crypto";
import { type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import type { Clock, Timer } from "../../base/clock/index.ts";
import { readJson, writeJson } from "../../daemon/agent/index.ts";
import { defineNodeFact, type ServiceRecord } from "../../registry/index.ts";
import type { Store } from "../../store/index.ts";

export const releaseLimits = {
  /** Released addresses that a node publishes for the flows of other nodes. */
  releasesMax: 128,
  /** Minimum time between two publications. */
  releasePauseMs: 100,
  /** Maximum number of blocks and static addresses whose previous node is remembered. */
  vacatedMax: 4096,
} as const;

export interface PublishedLog {
  readonly id: string;
  readonly count: number;
  /** The oldest first. `ip` is undefined for a damaged entry, which keeps its place. */
  readonly entries: readonly { readonly ip: Ip | undefined; readonly isReused: boolean }[];
}

/** Follows an address that a container has again. */
const reusedSuffix = " reused";

export const releasedAddresses = defineNodeFact<PublishedLog>("releasedAddresses", {
  encode({ id, count, entries }) {
    const tags = entries.map(({ ip, isReused }) => `${ip}${isReused ? reusedSuffix : ""}`);
    return count > 0 ? [{ tags, meta: { log: id, count: `${count}` } }] : [];
  },
  decode([record]) {
    const count = Number(record?.meta["count"]);
    if (!record || !Number.isSafeInteger(count)) return undefined;
    const entries = record.tags.map((tag) => {
      const text = tag.replace(reusedSuffix, "");
      return { ip: isIp(text) ? parseIp(text) : undefined, isReused: text !== tag };
    });
    return { id: record.meta["log"] ?? "", count, entries };
  },
});

const journalKey = "released-addresses";

interface Entries {
  /** Differs from that of a log that the node had before it lost its journal. */
  readonly id: string;
  readonly count: number;
  /** The oldest first. */
  readonly addresses: readonly Ip[];
}

export interface ReleaseLogOptions {
  readonly node: string;
  readonly journal: Store;
  readonly clock: Clock;
  /** Called when `records` has changed. */
  readonly onChange: () => void;
  readonly onFailure: (error: unknown) => void;
}

export class ReleaseLog {
  readonly #options: ReleaseLogOptions;
  #entries: Entries;
  /** Addresses of the log that are known to have no container. */
  readonly #vacant = new Set<Ip>();
  #records: readonly ServiceRecord[];
  #pause: Timer | undefined;
  #isDirty = false;
  #saved: Promise<void> = Promise.resolve();

  static async open(options: ReleaseLogOptions): Promise<ReleaseLog> {
    return new ReleaseLog(options, await readJson<Entries>(options.journal, journalKey));
  }

  private constructor(
    options: ReleaseLogOptions,
    entries: Entries = { id: randomUUID(), count: 0, addresses: [] },
  ) {
    this.#options = options;
    this.#entries = entries;
    this.#records = this.#currentRecords();
  }

  records(): readonly ServiceRecord[] {
    return this.#records;
  }

  released(addresses: readonly Ip[]): void {
    const added = addresses.filter((ip) => !this.#vacant.has(ip));
    if (added.length === 0) return;
    const kept = [...this.#entries.addresses, ...added].slice(-releaseLimits.releasesMax);
    this.#entries = { ...this.#entries, count: this.#entries.count + added.length, addresses: kept };
    for (const ip of added) this.#vacant.add(ip);
    for (const ip of this.#vacant) if (!kept.includes(ip)) this.#vacant.delete(ip);
    this.#publish();
  }

  /** Notes addresses that a container is about to get. */
  taken(addresses: readonly Ip[]): void {
    if (addresses.filter((ip) => this.#vacant.delete(ip)).length > 0) this.#publish();
  }

  async close(): Promise<void> {
    this.#pause?.cancel();
    if (this.#isDirty) this.#save();
    await this.#saved;
  }

  #publish(): void {
    this.#isDirty = true;
    if (this.#pause) return;
    this.#isDirty = false;
    this.#pause = this.#options.clock.setTimer(releaseLimits.releasePauseMs, () => {
      this.#pause = undefined;
      if (this.#isDirty) this.#publish();
    });
    this.#save();
    this.#records = this.#currentRecords();
    this.#options.onChange();
  }

  #save(): void {
    const { journal, onFailure } = this.#options;
    this.#saved = writeJson(journal, journalKey, this.#entries).catch(onFailure);
  }

  #currentRecords(): readonly ServiceRecord[] {
    const { id, count, addresses } = this.#entries;
    const entries = addresses.map((ip) => ({ ip, isReused: !this.#vacant.has(ip) }));
    return releasedAddresses.records(this.#options.node, { id, count, entries });
  }
}

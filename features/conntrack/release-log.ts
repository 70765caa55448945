/**
 * Publishes the addresses whose containers have ended on this node, so that other nodes delete their flows with them. The
 * log is one service record beside the agent's own registrations, as the members of peer groups are. So it passes servers
 * of any release, and ends with the node.
 *
 * The record has the last `releasesMax` addresses as tags, and the count of all so far. A reader that was away finds its
 * place by the count. The journal keeps the log over restarts.
 */
import { randomUUID } from "node:crypto";
import type { Ip } from "../../base/addr/index.ts";
import type { Clock, Timer } from "../../base/clock/index.ts";
import { readJson, writeJson } from "../../daemon/agent/index.ts";
import { containerNameKind, type ServiceRecord } from "../../registry/index.ts";
import type { Store } from "../../store/index.ts";

export const releaseLimits = {
  /** Released addresses that a node publishes for the flows of other nodes. */
  releasesMax: 128,
  /** Minimum time between two publications. */
  releasePauseMs: 100,
  /** Maximum number of blocks and static addresses whose previous node is remembered. */
  vacatedMax: 4096,
} as const;

/** Its dot keeps it apart from names that DNS can query. */
export const releasesService = "addresses.released";
/** Follows an address that a container has again. */
export const reusedSuffix = " reused";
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
  #record: ServiceRecord | undefined;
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
    this.#record = this.#currentRecord();
  }

  records(): readonly ServiceRecord[] {
    return this.#record ? [this.#record] : [];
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
    this.#record = this.#currentRecord();
    this.#options.onChange();
  }

  #save(): void {
    const { journal, onFailure } = this.#options;
    this.#saved = writeJson(journal, journalKey, this.#entries).catch(onFailure);
  }

  #currentRecord(): ServiceRecord | undefined {
    const { id, count, addresses } = this.#entries;
    if (count === 0) return undefined;
    return {
      node: this.#options.node,
      id: "heddle-released:addresses",
      name: releasesService,
      kind: containerNameKind,
      tags: addresses.map((ip) => (this.#vacant.has(ip) ? ip : `${ip}${reusedSuffix}`)),
      address: "",
      port: 0,
      meta: { log: id, count: `${count}` },
      weights: { passing: 1, warning: 1 },
      enableTagOverride: false,
      taggedAddresses: {},
    };
  }
}

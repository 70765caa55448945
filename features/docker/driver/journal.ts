/** Docker's pools, networks, endpoints and kept addresses of this node on disk, one store entry each, with a copy of all in memory. */
import type { Ip } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { Quota } from "../../../base/queue/index.ts";
import { parseRecord, putRecord, type Store, type Write } from "../../../store/index.ts";
import type { DockerEndpoint, DockerNetwork, DockerPool, KeptAddress } from "./records.ts";

export const dockerJournalLimits = {
  /** Maximum number of pools, including those not collected yet. */
  poolsMax: 1024,
  /** Docker networks per node. */
  networksMax: 512,
  /** Docker endpoints per node. */
  endpointsMax: 8192,
  /** Addresses that a node keeps for Docker's containers; further containers get a new address at each start. */
  keptAddressesMax: 16_384,
};

export type DockerJournalLimits = Readonly<typeof dockerJournalLimits>;

const prefix = "docker/";

/** The records of one kind. Memory changes only after the disk. */
export class RecordTable<T extends { readonly id: string }> {
  readonly #store: Store;
  readonly #kind: string;
  readonly #max: number;
  readonly #quota: Quota;
  readonly #entries = new Map<string, T>();
  readonly #writes = new Set<Promise<unknown>>();

  constructor(store: Store, kind: string, max: number) {
    this.#store = store;
    this.#kind = kind;
    this.#max = max;
    this.#quota = new Quota(max, () => this.#entries.size);
  }

  /** @throws DOCKER_JOURNAL_INVALID */
  async load(): Promise<void> {
    for (const { key, value } of (await this.#store.range(`${prefix}${this.#kind}/`)).items) {
      const record = parse<T>(key, value);
      if (this.#keyOf(record.id) !== key) throw unreadable(key);
      this.#entries.set(record.id, record);
    }
  }

  get(id: string): T | undefined {
    return this.#entries.get(id);
  }

  list(): readonly T[] {
    return [...this.#entries.values()];
  }

  /** Resolves when the record would survive a crash. @throws DOCKER_LIMIT for a new one beyond the limit */
  put(record: T): Promise<void> {
    return this.#entries.has(record.id) ? this.#put(record) : this.#quota.run(() => this.#put(record));
  }

  async #put(record: T): Promise<void> {
    if (!this.#entries.has(record.id) && this.#entries.size >= this.#max) {
      throw new FabricError(
        "DOCKER_LIMIT",
        `keep a Docker ${this.#kind}: the maximum of ${this.#max} is reached on this node; remove Docker networks or containers${this.#kind === "endpoint" ? ", or raise limits.endpoints" : ""}`,
        { details: { limit: this.#max } },
      );
    }
    await this.#write(putRecord(this.#keyOf(record.id), record), () => this.#entries.set(record.id, record));
  }

  /**
   * Changes a record, if it exists, beside the calls of an engine: it never undoes a write that is under way. `change`
   * returns its argument to write nothing. Resolves to true if it wrote.
   */
  async update(id: string, change: (record: T) => T): Promise<boolean> {
    while (this.#writes.size > 0) await Promise.allSettled(this.#writes);
    const current = this.#entries.get(id);
    const next = current && change(current);
    if (!next || next === current) return false;
    await this.#put(next);
    return true;
  }

  async delete(id: string): Promise<void> {
    if (!this.#entries.has(id)) return;
    await this.#write({ op: "delete", key: this.#keyOf(id) }, () => this.#entries.delete(id));
  }

  /** Deletes a record, unless a write has replaced it since it was read. Resolves to true if it deleted. */
  async deleteUnchanged(record: T): Promise<boolean> {
    while (this.#writes.size > 0) await Promise.allSettled(this.#writes);
    if (this.#entries.get(record.id) !== record) return false;
    await this.delete(record.id);
    return true;
  }

  #keyOf(id: string): string {
    return `${prefix}${this.#kind}/${encodeURIComponent(id)}`;
  }

  async #write(write: Write, onStored: () => void): Promise<void> {
    const stored = this.#store.txn({ success: [write] }).then(onStored);
    this.#writes.add(stored);
    await stored.finally(() => this.#writes.delete(stored));
  }
}

export class DockerJournal {
  readonly pools: RecordTable<DockerPool>;
  readonly networks: RecordTable<DockerNetwork>;
  readonly endpoints: RecordTable<DockerEndpoint>;
  readonly kept: RecordTable<KeptAddress>;
  /** Fabric networks to be removed, by name, because the Docker network for which they were created is gone. */
  readonly retired: RecordTable<{ readonly id: string }>;

  private constructor(store: Store, limits: DockerJournalLimits) {
    this.pools = new RecordTable(store, "pool", limits.poolsMax);
    this.networks = new RecordTable(store, "network", limits.networksMax);
    this.endpoints = new RecordTable(store, "endpoint", limits.endpointsMax);
    this.kept = new RecordTable(store, "address", limits.keptAddressesMax);
    this.retired = new RecordTable(store, "retired", limits.networksMax);
  }

  /** @throws DOCKER_JOURNAL_INVALID for an entry that cannot be read: guessing would lose or double an address */
  static async open(store: Store, limits: Partial<DockerJournalLimits> = {}): Promise<DockerJournal> {
    const journal = new DockerJournal(store, { ...dockerJournalLimits, ...limits });
    for (const shelf of [journal.pools, journal.networks, journal.endpoints, journal.kept, journal.retired])
      await shelf.load();
    return journal;
  }

  endpointOf(ip: Ip): DockerEndpoint | undefined {
    return this.endpoints.list().find(({ addresses }) => addresses.includes(ip));
  }
}

function parse<T extends { readonly id: string }>(key: string, value: Uint8Array): T {
  try {
    return parseRecord<T>({ value });
  } catch {
    throw unreadable(key);
  }
}

function unreadable(key: string): FabricError {
  return new FabricError(
    "DOCKER_JOURNAL_INVALID",
    `open the Docker journal: entry ${JSON.stringify(key)} is damaged; restore the agent's data directory, or delete the entry after removing its containers`,
    { details: { key } },
  );
}

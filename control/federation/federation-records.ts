/**
 * The records of links in the store, and their copy in memory, which one watch keeps current:
 *
 *   federation/links/<name>          servers, key and certificate of a link; all servers share them
 *   federation/exports               the names of exported services
 *   federation/failover/<service>    the last `heddle-failover` of a service
 *
 * No data of another datacenter is stored. A record that cannot be read counts as absent.
 */

import * as z from "zod";
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import {
  follow,
  parseRecord,
  putRecord,
  RevisionWaiters,
  type Store,
  type StoreItem,
  update,
  type WatchBatch,
} from "../../store/index.ts";
import { serverPlaceShape } from "../server-routes.ts";
import { contention } from "../trust/contention.ts";

export const federationPrefix = "federation/";
export const failoversPrefix = `${federationPrefix}failover/`;

const noExports: readonly string[] = [];

const linkSchema = z.object({
  servers: z.array(z.string()).readonly(),
  /** The servers that the other datacenter has listed.  */
  learned: z.array(serverPlaceShape).readonly().exactOptional(),
  key: z.string(),
  chain: z.string(),
  authority: z.string(),
});
const failoverSchema = z.object({ policy: z.string(), goneAtMs: z.number().exactOptional() });

export type LinkRecord = z.infer<typeof linkSchema>;
export type FailoverRecord = z.infer<typeof failoverSchema>;

/** The records of one kind, by the rest of their key. */
class Table<T> extends Map<string, T> {
  readonly prefix: string;
  readonly #schema: z.ZodType<T>;

  constructor(prefix: string, schema: z.ZodType<T>) {
    super();
    this.prefix = federationPrefix + prefix;
    this.#schema = schema;
  }

  parse(item: StoreItem | undefined): T | undefined {
    try {
      return item && this.#schema.parse(parseRecord(item));
    } catch {
      return undefined;
    }
  }

  apply(key: string, item: StoreItem | undefined): void {
    if (!key.startsWith(this.prefix)) return;
    const name = key.slice(this.prefix.length);
    const record = this.parse(item);
    if (record === undefined) this.delete(name);
    else this.set(name, record);
  }
}

export class FederationRecords {
  readonly links = new Table("links/", linkSchema);
  readonly failovers = new Table(failoversPrefix.slice(federationPrefix.length), failoverSchema);
  /** One record with the empty name, so that a change of several exports is atomic. */
  readonly exports = new Table("exports", z.array(z.string()));
  readonly #tables = [this.links, this.failovers, this.exports];
  readonly #store: Store;
  readonly #listeners = new Listeners();
  readonly #waiters = new RevisionWaiters();
  #revision = 0;

  /** @throws STORE_UNAVAILABLE */
  static async open(store: Store, clock: Clock, signal: AbortSignal): Promise<FederationRecords> {
    const records = new FederationRecords(store);
    const load = () => records.#load();
    const apply = ({ revision, events }: WatchBatch) =>
      records.#apply(
        revision,
        events.map((each) => (each.kind === "put" ? [each.item.key, each.item] : [each.key])),
      );
    // Links keep working from memory while the store is unavailable.
    const onLoadFailure = (error: unknown) => records.#waiters.rejectAll(error);
    detach(
      "follow the links to datacenters",
      follow(store, { prefix: federationPrefix, clock, signal, load, apply, onLoadFailure }, await load()),
    );
    signal.addEventListener("abort", () => records.#waiters.rejectAll(signal.reason));
    return records;
  }

  private constructor(store: Store) {
    this.#store = store;
  }

  get revision(): number {
    return this.#revision;
  }

  /** In lower case, and the same array until it changes. */
  get exported(): readonly string[] {
    return this.exports.get("") ?? noExports;
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /**
   * Replaces a record by compare-and-swap; undefined deletes it. Resolves when the copy in memory has the change.
   * @throws CONTROL_UNAVAILABLE, errors of the store and of `change`
   */
  async update<T>(
    table: Table<T>,
    name: string,
    change: (current: T | undefined) => T | undefined,
  ): Promise<void> {
    const key = table.prefix + name;
    const { revision } = await update(this.#store, key, contention(`write ${key}`), (item) => {
      const current = table.parse(item);
      const next = change(current);
      if (JSON.stringify(next) === JSON.stringify(current)) return { writes: [] };
      return { writes: [next === undefined ? ({ op: "delete", key } as const) : putRecord(key, next)] };
    });
    if (revision > this.#revision) await this.#waiters.add(revision, undefined);
  }

  async #load(): Promise<number> {
    const { revision, items } = await this.#store.range(federationPrefix);
    for (const table of this.#tables) table.clear();
    this.#apply(
      revision,
      items.map((item) => [item.key, item]),
    );
    return revision;
  }

  #apply(revision: number, changes: readonly (readonly [key: string, item?: StoreItem])[]): void {
    for (const [key, item] of changes) for (const table of this.#tables) table.apply(key, item);
    this.#revision = revision;
    this.#listeners.notify();
    this.#waiters.reached(revision);
  }
}

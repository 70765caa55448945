/** Which owner has which public address, from the store's records. Part of the registry's state, like the catalog. */
import { familyOf, type Ip, type IpRange, isIp, parseIp } from "../../base/addr/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import type { StoreItem } from "../../store/index.ts";
import { decode } from "../codec.ts";
import { publicAddressPrefix } from "../keys.ts";
import {
  type PublicRecord,
  rangesId,
  rangesSchema,
  recordSchema,
  serviceOfOwner,
  serviceOwner,
} from "./public-record.ts";

export interface PublicReads {
  readonly ranges: readonly IpRange[];
  /** Includes released addresses. */
  readonly records: ReadonlyMap<Ip, PublicRecord>;
  /** Returns the addresses that an owner holds, IPv4 first. */
  ofOwner(owner: string): readonly Ip[];
  /** Returns the addresses of a service of the catalog, IPv4 first. */
  ofService(name: string): readonly Ip[];
  /** `id` is the last part of a key. Returns 0 without such a record. */
  revisionOf(id: string): number;
  /** Calls the listener while a revision is applied, so it must defer its work. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
}

const noAddresses: readonly Ip[] = [];

export class PublicState implements PublicReads {
  ranges: readonly IpRange[] = [];
  readonly records = new Map<Ip, PublicRecord>();
  readonly #revisions = new Map<string, number>();
  readonly #listeners = new Listeners();
  readonly #onService: (service: string) => void;
  #byOwner: ReadonlyMap<string, readonly Ip[]> | undefined;

  /** `onService` is called with each service of the catalog whose addresses have changed. */
  constructor(onService: (service: string) => void) {
    this.#onService = onService;
  }

  ofService(name: string): readonly Ip[] {
    return this.ofOwner(serviceOwner(name));
  }

  ofOwner(owner: string): readonly Ip[] {
    this.#byOwner ??= Map.groupBy(
      [...this.records]
        .flatMap(([ip, { releasedAtMs }]) => (releasedAtMs === undefined ? [ip] : []))
        .toSorted((a, b) => familyOf(a) - familyOf(b)),
      (ip) => this.records.get(ip)?.owner ?? "",
    );
    return this.#byOwner.get(owner) ?? noAddresses;
  }

  revisionOf(id: string): number {
    return this.#revisions.get(id) ?? 0;
  }

  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Store keys of all current records. */
  keys(): Iterable<string> {
    return [...this.#revisions.keys()].map((id) => publicAddressPrefix + id);
  }

  /** Returns false for a record that cannot be decoded. */
  put(id: string, { value, modRevision }: StoreItem): boolean {
    const ranges = id === rangesId ? decode(rangesSchema, value) : undefined;
    const record = isIp(id) ? decode(recordSchema, value) : undefined;
    if (!ranges && !record) return false;
    this.#revisions.set(id, modRevision);
    this.#set(id, ranges, record);
    return true;
  }

  delete(id: string): void {
    if (this.#revisions.delete(id)) this.#set(id, undefined, undefined);
  }

  #set(id: string, ranges: readonly IpRange[] | undefined, record: PublicRecord | undefined): void {
    if (id === rangesId) this.ranges = ranges ?? [];
    else this.#setRecord(parseIp(id), record);
    this.#listeners.notify();
  }

  #setRecord(ip: Ip, record: PublicRecord | undefined): void {
    const before = this.records.get(ip);
    if (record) this.records.set(ip, record);
    else this.records.delete(ip);
    this.#byOwner = undefined;
    for (const each of [before, record]) {
      const service = each && serviceOfOwner(each.owner);
      if (service !== undefined) this.#onService(service);
    }
  }
}

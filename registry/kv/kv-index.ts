/**
 * The key/value store in memory: a map for single keys, and sorted keys for prefixes.
 *
 * The index of a key is its ModifyIndex; the index of an absent key is its tombstone. The index of a prefix is the
 * largest index below it, including tombstones. It is cached for requested prefixes, because clients poll the same
 * few prefixes over 100,000 keys. An unused prefix has the index of a folder above it.
 * With the index of the whole store, as in Consul, its readers would never block on a busy store.
 */
import type { KvEntry } from "../model.ts";
import { PrefixTable } from "../wait/prefix-table.ts";
import { KvTtls } from "./kv-ttls.ts";
import { OrderedKeys, prefixEnd } from "./ordered-keys.ts";
import { Tombstones } from "./tombstones.ts";

/** Key prefixes whose index is remembered. */
export const prefixIndexesMax = 1024;

/** Includes an allowance for the prefix of the key, and for the flags and the lock. */
export function storedBytes({ key, value }: Pick<KvEntry, "key" | "value">): number {
  return key.length + value.length + 32;
}

export class KvIndex {
  readonly #entries = new Map<string, KvEntry>();
  /** Session → keys that it has locked. */
  readonly #keysBySession = new Map<string, Set<string>>();
  readonly #keys = new OrderedKeys();
  readonly #deletedKeys = new OrderedKeys();
  readonly #tombstones = new Tombstones({ onForget: (key) => this.#deletedKeys.delete(key) });
  readonly #prefixIndexes = new PrefixTable<number>();

  readonly times: KvTtls;
  #bytes = 0;
  /** Only the folders that `bytesIn` was asked for. */
  readonly #folderBytes = new Map<string, number>();

  /** `onReleased` is called for each lease that no longer belongs to its key or whose TTL is over. */
  constructor(onReleased: (lease: string) => void = () => undefined) {
    this.times = new KvTtls(onReleased);
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Approximate size of all keys in the store. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Approximate size of the keys below `FOLDER/`. Only the first call visits them, so it is meant for few folders. */
  bytesIn(folder: string): number {
    const bytes =
      this.#folderBytes.get(folder) ??
      this.list(`${folder}/`).reduce((sum, entry) => sum + storedBytes(entry), 0);
    this.#folderBytes.set(folder, bytes);
    return bytes;
  }

  get tombstoneCount(): number {
    return this.#tombstones.size;
  }

  raiseFloor(revision: number): void {
    this.#tombstones.raiseFloor(revision);
  }

  get(key: string): KvEntry | undefined {
    return this.#entries.get(key);
  }

  /** Whether the key's TTL is over although the key still exists. */
  isExpired({ lease }: KvEntry): boolean {
    return lease !== undefined && !this.times.lasts(lease);
  }

  keys(): IterableIterator<string> {
    return this.#entries.keys();
  }

  put(entry: KvEntry): void {
    if (!this.#entries.has(entry.key)) this.#keys.add(entry.key);
    const before = this.#entries.get(entry.key);
    this.#hold(entry.key, before?.session, entry.session);
    this.times.wrote(entry.key, before?.lease, entry.lease);
    this.#entries.set(entry.key, entry);
    this.#count(entry.key, storedBytes(entry) - (before ? storedBytes(before) : 0));
    if (this.#tombstones.delete(entry.key)) this.#deletedKeys.delete(entry.key);
    this.#changed(entry.key, entry.modifyIndex);
  }

  /** Returns false if the key did not exist. */
  delete(key: string, revision: number): boolean {
    const entry = this.#entries.get(key);
    if (!entry) return false;
    this.#hold(key, entry.session, undefined);
    this.times.wrote(key, entry.lease, undefined);
    this.#entries.delete(key);
    this.#count(key, -storedBytes(entry));
    this.#keys.delete(key);
    this.#deletedKeys.add(key);
    this.#tombstones.add(key, revision);
    this.#changed(key, revision);
    return true;
  }

  /** Returns at most `max` entries, in no particular order. */
  lockedBy(session: string, max: number): KvEntry[] {
    const keys = this.#keysBySession.get(session)?.values().take(max).toArray() ?? [];
    return keys.flatMap((key) => this.#entries.get(key) ?? []);
  }

  /** Returns the first `max` entries, sorted by key. */
  list(prefix: string, max = Number.POSITIVE_INFINITY): KvEntry[] {
    const found: KvEntry[] = [];
    for (const key of this.#keys.withPrefix(prefix)) {
      const entry = this.#entries.get(key);
      if (entry) found.push(entry);
      if (found.length >= max) break;
    }
    return found;
  }

  /** With a separator, skips the keys below a cut key without visiting them. */
  listKeys(prefix: string, separator = ""): string[] {
    if (separator === "") return [...this.#keys.withPrefix(prefix)];
    const found: string[] = [];
    let key = this.#keys.first(prefix);
    while (key?.startsWith(prefix)) {
      const at = key.indexOf(separator, prefix.length);
      const cut = at < 0 ? key : key.slice(0, at + separator.length);
      found.push(cut);
      const next = at < 0 ? `${key}\u0000` : prefixEnd(cut);
      key = next === undefined ? undefined : this.#keys.first(next);
    }
    return found;
  }

  indexOf(key: string): number {
    return this.#entries.get(key)?.modifyIndex ?? this.#tombstones.get(key) ?? this.#tombstones.floor;
  }

  /**
   * Returns the prefix whose changes count for `prefix`: itself if it has keys or tombstones, otherwise the deepest
   * folder above it that has some. Never leaves the first segment.
   */
  scopeOf(prefix: string): string {
    let end = prefix.indexOf("/") + 1;
    if (end === 0 || this.#isUsed(prefix)) return prefix;
    for (;;) {
      const next = prefix.indexOf("/", end) + 1;
      if (next === 0 || !this.#isUsed(prefix.slice(0, next))) return prefix.slice(0, end);
      end = next;
    }
  }

  indexOfPrefix(requested: string): number {
    const prefix = this.scopeOf(requested);
    let index = this.#prefixIndexes.get(prefix);
    if (index === undefined) {
      index = this.#computeIndex(prefix);
      this.#prefixIndexes.set(prefix, index);
      const oldest = this.#prefixIndexes.oldest();
      if (this.#prefixIndexes.size > prefixIndexesMax && oldest !== undefined)
        this.#prefixIndexes.delete(oldest);
    }
    return Math.max(index, this.#tombstones.floor);
  }

  #count(key: string, growth: number): void {
    this.#bytes += growth;
    if (this.#folderBytes.size === 0) return;
    const folder = key.slice(0, Math.max(0, key.indexOf("/")));
    const bytes = this.#folderBytes.get(folder);
    if (bytes !== undefined) this.#folderBytes.set(folder, bytes + growth);
  }

  #isUsed(prefix: string): boolean {
    return [this.#keys, this.#deletedKeys].some((keys) => keys.first(prefix)?.startsWith(prefix));
  }

  #hold(key: string, before: string | undefined, after: string | undefined): void {
    if (before === after) return;
    if (before !== undefined) {
      const keys = this.#keysBySession.get(before);
      keys?.delete(key);
      if (keys?.size === 0) this.#keysBySession.delete(before);
    }
    if (after !== undefined)
      this.#keysBySession.set(after, (this.#keysBySession.get(after) ?? new Set()).add(key));
  }

  #computeIndex(prefix: string): number {
    let index = 0;
    for (const key of this.#keys.withPrefix(prefix))
      index = Math.max(index, this.#entries.get(key)?.modifyIndex ?? 0);
    for (const key of this.#deletedKeys.withPrefix(prefix))
      index = Math.max(index, this.#tombstones.get(key) ?? 0);
    return index;
  }

  #changed(key: string, revision: number): void {
    for (const prefix of this.#prefixIndexes.prefixesOf(key))
      this.#prefixIndexes.set(prefix, Math.max(revision, this.#prefixIndexes.get(prefix) ?? 0));
  }
}

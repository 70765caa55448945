/**
 * Watched prefixes without keys, by the folder whose changes wake their readers.
 * Spring Cloud Consul polls its prefixes in turn, and relies on that wake-up. A write visits only the folders above its key.
 */
import { PrefixTable } from "./prefix-table.ts";

/** Watched prefixes without keys that wake with one folder. Further ones wake only for their own keys. */
export const unusedPrefixesMax = 256;

export class UnusedPrefixes {
  readonly #byFolder = new PrefixTable<Set<string>>();
  readonly #folders = new Map<string, string>();

  /** Replaces the prefix's folder. A prefix that is its own folder needs no entry. */
  set(prefix: string, folder: string): void {
    this.delete(prefix);
    if (folder === prefix) return;
    const prefixes = this.#byFolder.get(folder) ?? new Set();
    if (prefixes.size >= unusedPrefixesMax) return;
    this.#byFolder.set(folder, prefixes.add(prefix));
    this.#folders.set(prefix, folder);
  }

  delete(prefix: string): void {
    const folder = this.#folders.get(prefix);
    if (folder === undefined) return;
    this.#folders.delete(prefix);
    const prefixes = this.#byFolder.get(folder);
    prefixes?.delete(prefix);
    if (prefixes?.size === 0) this.#byFolder.delete(folder);
  }

  /** Returns the prefixes whose folder contains the key. */
  beside(key: string): string[] {
    return this.#byFolder.prefixesOf(key).flatMap((folder) => [...(this.#byFolder.get(folder) ?? [])]);
  }
}

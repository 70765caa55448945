/**
 * Finds the longest of many prefixes that a name starts with. That prefix is also a prefix of the name's predecessor in sorted
 * order, so a binary search and a walk to shorter prefixes find it.
 */
import { lowerBound } from "../../base/search/index.ts";

export class LongestPrefix {
  readonly #sorted: readonly string[];
  /** For each prefix, the position of the longest other one that it starts with, or -1. */
  readonly #parents: number[] = [];

  /** The prefixes must be distinct. */
  constructor(prefixes: Iterable<string>) {
    this.#sorted = [...prefixes].sort();
    for (const [at, prefix] of this.#sorted.entries()) this.#parents.push(this.#find(prefix, at - 1));
  }

  of(name: string): string | undefined {
    const at = lowerBound(this.#sorted, name);
    if (at < this.#sorted.length && this.#sorted[at] === name) return name;
    const found = this.#find(name, at - 1);
    return found < 0 ? undefined : this.#sorted[found];
  }

  #find(name: string, predecessor: number): number {
    if (predecessor < 0) return -1;
    const before = this.#sorted[predecessor] as string;
    let shared = 0;
    while (shared < before.length && before.charCodeAt(shared) === name.charCodeAt(shared)) shared++;
    let at = predecessor;
    while (at >= 0 && (this.#sorted[at] as string).length > shared) at = this.#parents[at] as number;
    return at;
  }
}

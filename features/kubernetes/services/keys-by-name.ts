/** An index of watched objects, each of which is found by any number of names. */
export class KeysByName {
  readonly #keys = new Map<string, Set<string>>();

  move(key: string, before: readonly string[], after: readonly string[]): void {
    for (const name of before) {
      const keys = this.#keys.get(name);
      if (keys?.delete(key) && keys.size === 0) this.#keys.delete(name);
    }
    for (const name of after) this.#keys.getOrInsertComputed(name, () => new Set()).add(key);
  }

  keysOf(names: Iterable<string>): readonly string[] {
    return [...new Set(names)].flatMap((name) => [...(this.#keys.get(name) ?? [])]);
  }
}

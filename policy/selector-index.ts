/**
 * Finds the selectors that may match a set of labels without trying all of them: a thousand policies over a thousand
 * endpoints would be a million comparisons at each change. A selector that requires one of some values is found by
 * them; all others are candidates every time. The caller checks the candidates.
 */
import type { LabelSelector, Labels } from "./label-selector.ts";

export class SelectorIndex<T> {
  /** By key, then by value. */
  readonly #byLabel = new Map<string, Map<string, T[]>>();
  readonly #others: T[] = [];

  add(selector: LabelSelector, value: T): void {
    const required = selector.find(({ operator }) => operator === "In");
    if (!required) {
      this.#others.push(value);
      return;
    }
    const byValue = this.#byLabel.get(required.key) ?? new Map<string, T[]>();
    this.#byLabel.set(required.key, byValue);
    for (const each of required.values) {
      const known = byValue.get(each);
      if (known) known.push(value);
      else byValue.set(each, [value]);
    }
  }

  /** Each value at most once. */
  candidates(labels: Labels): readonly T[] {
    let found: readonly T[] = this.#others;
    for (const key of Object.keys(labels)) {
      const more = this.#byLabel.get(key)?.get(labels[key] ?? "");
      if (more) found = found.length === 0 ? more : found.concat(more);
    }
    return found;
  }
}

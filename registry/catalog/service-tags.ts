/** Counts the instances per service name and tag, so that listing the names does not visit every instance. */
import { containerNameKind, type ServiceEntry } from "../model.ts";

export class ServiceTags {
  readonly #instances = new Map<string, number>();
  /** Name → tag → instances; only for names with tags. */
  readonly #tags = new Map<string, Map<string, number>>();

  /** Adds or removes one instance. Names of containers are not services and do not count. */
  count({ kind, name, tags }: ServiceEntry, change: 1 | -1): void {
    if (kind === containerNameKind) return;
    add(this.#instances, name, change);
    if (tags.length === 0) return;
    const counts = this.#tags.get(name) ?? new Map<string, number>();
    for (const tag of tags) add(counts, tag, change);
    if (counts.size === 0) this.#tags.delete(name);
    else this.#tags.set(name, counts);
  }

  /** Returns the counted names and `others` with their tags, both sorted. */
  list(others: readonly string[]): Map<string, readonly string[]> {
    const names = [...this.#instances.keys(), ...others].sort();
    return new Map(names.map((name) => [name, [...(this.#tags.get(name)?.keys() ?? [])].sort()]));
  }
}

function add(counts: Map<string, number>, key: string, change: number): void {
  const count = (counts.get(key) ?? 0) + change;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}

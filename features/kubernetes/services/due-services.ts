/**
 * The Services whose catalog entries must be planned again.
 *
 * Always holds: `planCatalog` gives the Services of `take` the same entries and notices as it would among all Services. One
 * Service affects another only through a name that both have or ask for, so those that share a name are taken together.
 *
 * Cost: that of the changed Services and of their namesakes.
 */
import type { KubernetesService } from "../client/objects/service.ts";
import type { Change } from "../client/watch.ts";
import { possibleNames } from "./catalog-entries.ts";
import { KeysByName } from "./keys-by-name.ts";

export class DueServices {
  readonly #services: ReadonlyMap<string, KubernetesService>;
  readonly #byName = new KeysByName();
  #due = new Set<string>();

  /** `follow` must get every later change of the Services. */
  constructor(services: ReadonlyMap<string, KubernetesService>) {
    this.#services = services;
    this.follow([...services].map(([key, after]) => ({ key, before: undefined, after })));
  }

  follow(changes: readonly Change<KubernetesService>[]): void {
    for (const { key, before, after } of changes) {
      this.#byName.move(key, possibleNames(before), possibleNames(after));
      this.#due.add(key);
    }
    this.add(this.#byName.keysOf(changes.flatMap(({ before }) => possibleNames(before))));
  }

  add(keys: Iterable<string>): void {
    for (const key of keys) this.#due.add(key);
  }

  /** Returns the due keys, and those of their Services that exist. Nothing is due afterwards. */
  take(): { readonly keys: ReadonlySet<string>; readonly services: readonly KubernetesService[] } {
    const keys = this.#due;
    const names = new Set<string>();
    // The iteration includes the keys that it adds.
    for (const key of keys) {
      const unseen = possibleNames(this.#services.get(key)).filter((name) => !names.has(name));
      for (const name of unseen) names.add(name);
      this.add(this.#byName.keysOf(unseen));
    }
    this.#due = new Set();
    return { keys, services: [...keys].flatMap((key) => this.#services.get(key) ?? []) };
  }
}

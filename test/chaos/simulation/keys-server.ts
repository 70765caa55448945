/**
 * The registry part of a server: the real `Registry` and `RegistryWriter` on the simulated store connection,
 * reopened until the store responds. Checks the invariant that the registry at its index equals the store at
 * that revision.
 */
import { Registry, RegistryWriter } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { Life } from "./life.ts";
import type { Simulation } from "./simulation-state.ts";

const openRetryMs = 1000;

export interface OpenRegistry {
  readonly registry: Registry;
  readonly writer: RegistryWriter;
}

export class KeysServer {
  readonly #simulation: Simulation;
  readonly #life: Life;
  #open: OpenRegistry | undefined;
  #checkedIndex = 0;

  /** `onOpen` is called once the store has answered. */
  constructor(simulation: Simulation, life: Life, store: Store, onOpen: (open: OpenRegistry) => void) {
    this.#simulation = simulation;
    this.#life = life;
    simulation.start(this.#begin(store, onOpen));
  }

  /** Undefined until the store has answered. */
  get open(): OpenRegistry | undefined {
    return this.#open;
  }

  async #begin(store: Store, onOpen: (open: OpenRegistry) => void): Promise<void> {
    const { clock, signal } = this.#life;
    const random = () => this.#simulation.random.next();
    while (this.#life.isAlive) {
      try {
        const registry = await Registry.open({ store, clock, datacenter: "dc1", signal, random });
        let ids = 0;
        const newId = () => `00000000-0000-4000-8000-${String(ids++).padStart(12, "0")}`;
        this.#open = { registry, writer: new RegistryWriter({ store, registry, clock, newId }) };
        onOpen(this.#open);
        return;
      } catch {
        await clock.sleep(openRetryMs);
      }
    }
  }

  /**
   * The pages of a load come from different revisions, so the check is skipped until the watch has passed the
   * last one.
   */
  check(): void {
    const registry = this.#open?.registry;
    if (!registry || registry.index === this.#checkedIndex || registry.index < registry.changesFrom - 1)
      return;
    this.#checkedIndex = registry.index;
    const { index } = registry;
    for (const key of this.#simulation.truth.keys("kv/")) {
      const shown = registry.kv(key.slice("kv/".length))?.modifyIndex;
      const real = this.#simulation.truth.at(key, index)?.modRevision;
      if (shown !== real)
        this.#simulation.broken(
          `${this.#life.machine.name} shows ${key} of revision ${shown ?? "none"} at index ${index}; it was of revision ${real ?? "none"} then`,
        );
    }
  }
}

/**
 * A workload that watches the keys from a revision, moving from server to server. Checks the invariant that
 * between two restarts it receives every change once and in order.
 */
import { isFabricError } from "../../../base/errors/index.ts";
import { type ChangeBatch, changePath, type Registry } from "../../../registry/index.ts";
import type { RegistryAt } from "./keys-client.ts";
import type { Life, Machine } from "./life.ts";
import type { Simulation } from "./simulation-state.ts";
import { Violation } from "./violation.ts";

const prefix = changePath.kv("");
const reconnectMs = 700;

export class KeysWatch {
  readonly #simulation: Simulation;
  readonly #registryAt: RegistryAt;
  readonly #name: string;
  /** The last revision seen. If undefined, the watch starts at the server's current revision. */
  #seen: number | undefined;
  received = 0;

  constructor(simulation: Simulation, name: string, registryAt: RegistryAt) {
    this.#simulation = simulation;
    this.#name = name;
    this.#registryAt = registryAt;
  }

  /** Runs as long as the process does. */
  async run(life: Life): Promise<void> {
    while (life.isAlive) {
      const server = this.#simulation.random.pick(this.#simulation.servers);
      await this.#follow(life, server);
      await life.clock.sleep(reconnectMs);
    }
  }

  /** Follows changes until the connection closes. */
  async #follow(life: Life, server: Machine): Promise<void> {
    const { scheduler, network } = this.#simulation;
    const at = server.life;
    await scheduler.point(life, `→ ${server.name} follow`);
    const registry = at?.isAlive && this.#registryAt(at)?.registry;
    if (!at || !registry || network.isCut(life.machine.name, server.name)) return;
    this.#seen ??= registry.index;
    const ending = AbortSignal.any([life.signal, at.signal]);
    const cursor = registry.changesAfter(prefix, { revision: this.#seen });
    const interrupt = () => cursor.interrupt();
    ending.addEventListener("abort", interrupt);
    try {
      while (!ending.aborted) {
        const batch = cursor.take();
        if (!batch) {
          await cursor.wait();
          continue;
        }
        await scheduler.point(at, `tells ${this.#name} of ${batch.revision}`);
        if (ending.aborted || network.isCut(server.name, life.machine.name)) return;
        this.#receive(batch);
      }
    } catch (error) {
      if (!isFabricError(error, "REGISTRY_COMPACTED")) throw error;
      this.#seen = startOver(registry);
    } finally {
      ending.removeEventListener("abort", interrupt);
      cursor.close();
    }
  }

  #receive({ revision, changes }: ChangeBatch): void {
    const expected = this.#simulation.truth.next("kv/", this.#seen ?? 0);
    const paths = changes.map(({ path }) => path).sort();
    if (expected?.revision !== revision || paths.join() !== expected.keys.join())
      throw new Violation(
        `the watch of ${this.#name} got ${paths.join()} of revision ${revision} after ${this.#seen}; next was ${expected?.keys.join()} of revision ${expected?.revision}`,
      );
    this.#seen = revision;
    this.received++;
  }
}

/** Individual changes are known from this revision on. */
function startOver(registry: Registry): number {
  return Math.max(registry.index, registry.changesFrom - 1);
}

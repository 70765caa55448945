/**
 * A node's key/value workload, through any server: writes, deletes, compare-and-set increments and
 * linearizable reads. Each response is checked against the store's true history.
 */

import type { OpenRegistry } from "./keys-server.ts";
import type { Life, Machine } from "./life.ts";
import { NoAnswer } from "./network.ts";
import type { Simulation } from "./simulation-state.ts";
import { Violation } from "./violation.ts";

const keys = ["a", "b", "c/1", "c/2"] as const;
const counterKey = "count";

export type RegistryAt = (server: Life) => OpenRegistry | undefined;

/** All clients share a record of the last acknowledged revision of each key. */
export class KeysClient {
  readonly #simulation: Simulation;
  readonly #registryAt: RegistryAt;
  readonly #answered = new Map<string, number>();
  readonly #counted = new Set<number>();
  #values = 0;
  written = 0;

  constructor(simulation: Simulation, registryAt: RegistryAt) {
    this.#simulation = simulation;
    this.#registryAt = registryAt;
  }

  async put(from: Machine): Promise<void> {
    const key = this.#simulation.random.pick(keys);
    const value = Buffer.from(`v${this.#values++}`);
    const { revision } = await this.#ask(from, `put ${key}`, ({ writer }) => writer.kvPut(key, value));
    if (!this.#simulation.truth.had(`kv/${key}`, value, revision))
      throw new Violation(
        `put ${key} was answered with revision ${revision}; the store never had that value`,
      );
    this.#note(key, revision);
  }

  async delete(from: Machine): Promise<void> {
    const key = this.#simulation.random.pick(keys);
    const { revision } = await this.#ask(from, `delete ${key}`, ({ writer }) => writer.kvDelete(key));
    this.#note(key, revision);
  }

  /** Increments the counter. No two clients may get the same value. */
  async count(from: Machine): Promise<void> {
    const next = await this.#ask(from, "count", async ({ registry, writer }) => {
      const entry = registry.kv(counterKey);
      const value = entry ? Number(Buffer.from(entry.value).toString()) + 1 : 1;
      const options = { cas: entry?.modifyIndex ?? 0 };
      const { succeeded } = await writer.kvPut(counterKey, Buffer.from(String(value)), options);
      return succeeded ? value : undefined;
    });
    if (next === undefined) return;
    if (this.#counted.has(next)) throw new Violation(`the count ${next} was answered to two writers`);
    this.#counted.add(next);
    this.written++;
  }

  /** A read must see every write that was acknowledged before it began. */
  async read(from: Machine): Promise<void> {
    const key = this.#simulation.random.pick(keys);
    const least = this.#answered.get(key) ?? 0;
    const index = await this.#ask(from, `read ${key}`, async ({ registry }) => {
      await registry.barrier();
      return registry.index;
    });
    if (index < least)
      throw new Violation(
        `a linearizable read of ${key} saw revision ${index}; ${least} was answered before`,
      );
  }

  #note(key: string, revision: number): void {
    this.#answered.set(key, Math.max(revision, this.#answered.get(key) ?? 0));
    this.written++;
  }

  #ask<T>(from: Machine, label: string, act: (registry: OpenRegistry) => Promise<T>): Promise<T> {
    const { network, random, servers } = this.#simulation;
    const { life } = from;
    if (!life?.isAlive) return Promise.reject(new NoAnswer("there is no agent"));
    return network.call(life, random.pick(servers), label, (at) => {
      const open = this.#registryAt(at);
      return open ? act(open) : Promise.reject(new NoAnswer("the server is not ready"));
    });
  }
}

/**
 * Clients that read and write a few keys through the registries of several servers, as fast as they can, so that their
 * writes form groups and collide with those of other servers. Values are unique. The check compares every result with
 * the store's own history, and searches the history of each key for a linearization.
 */
import { expect } from "vitest";
import { systemClock as clock } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { changePath, Registry, RegistryWriter } from "../../registry/index.ts";
import type { Store } from "../../store/index.ts";
import { type Random, seeded } from "../fuzz/mutate.ts";
import { waitFor } from "../lab/command.ts";
import { judge, type Operation } from "./linearizable.ts";

const clientsPerServer = 6;
const registersInUse = 24;
/** A key is retired after this many unknown outcomes, because each may double the search. */
const lostMax = 3;

interface Server {
  readonly registry: Registry;
  readonly writer: RegistryWriter;
}

interface Register {
  readonly key: string;
  readonly history: Operation[];
  lost: number;
}

const textOf = (entry: { readonly value: Uint8Array } | undefined) =>
  entry && Buffer.from(entry.value).toString();

export class KeyTraffic {
  readonly #servers: readonly Server[];
  readonly #from: number;
  readonly #registers: Register[] = [];
  readonly #inUse = Array.from({ length: registersInUse }, () => this.#newRegister());
  /** By value: the revision of an acknowledged write, or "unknown". Other values must never be stored. */
  readonly #outcomes = new Map<string, number | "unknown">();
  readonly #running: Promise<unknown>;
  #values = 0;
  #isEnding = false;

  private constructor(servers: readonly Server[]) {
    this.#servers = servers;
    this.#from = Math.max(...servers.map(({ registry }) => registry.index));
    const clients = servers.flatMap((server) => Array<Server>(clientsPerServer).fill(server));
    this.#running = Promise.all(clients.map((server, seed) => this.#client(server, seeded(seed))));
  }

  /** Each store stands for one server. All must have the same data. */
  static async start(stores: readonly Store[]): Promise<KeyTraffic> {
    const open = async (store: Store) => {
      const registry = await Registry.open({
        store,
        clock,
        datacenter: "dc1",
        shared: true,
        changesMax: 1_000_000,
      });
      return { registry, writer: new RegistryWriter({ store, registry, clock }) };
    };
    return new KeyTraffic(await Promise.all(stores.map(open)));
  }

  /** Waits until further writes have shared a revision. */
  async flows(): Promise<void> {
    const shared = () => {
      const revisions = [...this.#outcomes.values()].filter((outcome) => outcome !== "unknown");
      return revisions.length - new Set(revisions).size;
    };
    const enough = shared() + 5;
    await waitFor("writes to form groups", () => shared() >= enough || undefined, 40_000);
  }

  async check(): Promise<void> {
    this.#isEnding = true;
    await this.#running;
    for (const { registry } of this.#servers) {
      await waitFor("a server to confirm its memory", () => registry.barrier().then(() => true));
      this.#checkChanges(registry);
    }
    for (const { key, history } of this.#registers)
      expect([key, judge(history)]).toEqual([key, { kind: "linearizable" }]);
  }

  async close(): Promise<void> {
    this.#isEnding = true;
    await this.#running.catch(() => undefined);
    for (const { registry } of this.#servers) await registry.close();
  }

  /** The event stream has each acknowledged write once, each unknown one at most once, and no other. */
  #checkChanges(registry: Registry): void {
    const cursor = registry.changesAfter(changePath.kv(""), { revision: this.#from });
    const stored: (readonly [string, number])[] = [];
    for (let batch = cursor.take(); batch; batch = cursor.take()) {
      expect(batch.changes.filter(({ action }) => action === "add").length).toBeLessThan(2);
      for (const { subject } of batch.changes)
        if (subject.kind === "kv") stored.push([textOf(subject.entry) ?? "", batch.revision]);
    }
    cursor.close();
    expect(new Map(stored).size).toBe(stored.length);
    expect(new Map(stored.filter(([value]) => this.#outcomes.get(value) !== "unknown"))).toEqual(
      new Map([...this.#outcomes].filter(([, outcome]) => outcome !== "unknown")),
    );
  }

  async #client(server: Server, random: Random): Promise<void> {
    while (!this.#isEnding) {
      const at = random(registersInUse);
      if ((this.#inUse[at]?.lost ?? 0) >= lostMax) this.#inUse[at] = this.#newRegister();
      const register = this.#inUse[at] as Register;
      const choice = random(4);
      try {
        await (choice === 0 ? this.#read(server, register) : this.#write(server, register, choice === 1));
      } catch (error) {
        if (!isFabricError(error, "STORE_UNAVAILABLE") && !isFabricError(error, "REGISTRY_CONTENDED"))
          throw error;
      }
      await clock.sleep(random(10));
    }
  }

  async #read({ registry }: Server, { key, history }: Register): Promise<void> {
    const invokedMs = performance.now();
    await registry.barrier();
    history.push({ kind: "read", value: textOf(registry.kv(key)), invokedMs, returnedMs: performance.now() });
  }

  async #write({ registry, writer }: Server, register: Register, isCas: boolean): Promise<void> {
    const value = `v${this.#values++}`;
    const before = registry.kv(register.key);
    const invokedMs = performance.now();
    const result = await writer
      .kvPut(register.key, Buffer.from(value), isCas ? { cas: before?.modifyIndex ?? 0 } : {})
      .catch((error: unknown) => {
        if (!isFabricError(error, "STORE_AMBIGUOUS")) throw error;
        register.lost++;
        return undefined;
      });
    if (result?.succeeded !== false) this.#outcomes.set(value, result?.revision ?? "unknown");
    const call = { value, invokedMs, returnedMs: result && performance.now() };
    register.history.push(
      isCas
        ? { kind: "cas", ...call, expected: textOf(before), swapped: result?.succeeded }
        : { kind: "write", ...call },
    );
  }

  #newRegister(): Register {
    const register: Register = { key: `register/${this.#registers.length}`, history: [], lost: 0 };
    this.#registers.push(register);
    return register;
  }
}

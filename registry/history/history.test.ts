/** Compares the history with a complete list of all values of each key, whatever caused the changes. */
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import { MemoryStore, RunningTime } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { gated } from "../../test/fixtures/gated-store.ts";
import { expireKeys } from "../kv/expire-keys.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { txnOperationsMax } from "../txn/txn-model.ts";
import { historyAgeDefaultMs } from "./history-model.ts";
import { HistoryPruner, historyTickMs } from "./history-pruner.ts";
import { kvAt } from "./history-writer.ts";

const rule = { prefix: "h/", versions: 256, ageMs: historyAgeDefaultMs };
const set = { kind: "kv", verb: "set", flags: 0n, index: 0, session: "" } as const;

async function open(options: { readonly bytesMax?: number } = {}) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  const writer = new RegistryWriter({ store, registry, clock });
  const onFailure = (error: unknown) => {
    throw error;
  };
  const times = expireKeys({ registry, writer, clock, onFailure });
  const pruner = new HistoryPruner({
    ages: new RunningTime(store, clock),
    store,
    history: registry.history,
    clock,
    onFailure,
    ...options,
  });
  onTestFinished(async () => {
    await times.close();
    await pruner.close();
    await registry.close();
  });
  return { clock, store, registry, writer };
}

const put = (writer: RegistryWriter, key: string, text: string) => writer.kvPut(key, Buffer.from(text));
const textAt = (registry: Registry, key: string, revision: number) => {
  const found = kvAt(registry, key, revision);
  return found && Buffer.from(found.record.value).toString();
};

const key = fc.constantFrom("h/a", "h/b", "h/b/c");
const step = fc.oneof(
  fc.record({ kind: fc.constant("put" as const), key, text: fc.string({ maxLength: 3 }) }),
  fc.record({ kind: fc.constant("brief" as const), key, text: fc.string({ maxLength: 3 }) }),
  fc.record({ kind: fc.constant("delete" as const), key }),
  fc.record({ kind: fc.constant("tree" as const), prefix: fc.constantFrom("h/", "h/b", "", "x") }),
  fc.record({
    kind: fc.constant("txn" as const),
    keys: fc.uniqueArray(key),
    text: fc.string({ maxLength: 3 }),
  }),
  fc.record({ kind: fc.constant("mixed" as const), key, text: fc.string({ maxLength: 3 }) }),
  fc.record({ kind: fc.constant("wait" as const) }),
);

describe("the history of a key", () => {
  test("contains the changes of one key with their causes", async () => {
    const { registry, writer, clock } = await open();
    await writer.putHistoryRule(rule);
    await put(writer, "h/a", "1");
    await put(writer, "h/a", "1");
    await writer.kvDelete("h/a");
    await writer.kvDelete("h/a");
    await writer.kvPut("h/a", Buffer.from("2"), { ttlMs: 1000 });
    await clock.advance(1000);
    const actions = registry.history.versions("h/a").map(({ action }) => action);
    expect(actions).toEqual(["put", "delete", "put", "expire"]);
  });

  test("returns the value at every revision since the rule, whoever changed it", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 25 }), async (steps) => {
        const { registry, writer, clock } = await open();
        const { revision: start } = await writer.putHistoryRule(rule);
        const seen: Map<string, string | undefined>[] = [];
        const keys = ["h/a", "h/b", "h/b/c"];
        const cursor = registry.changesAfter("kv/", { revision: start });
        const state = new Map<string, string>();
        const firstWrite = new Map<string, number>();
        const tick = () => {
          for (let batch = cursor.take(); batch; batch = cursor.take()) {
            for (const { action, subject } of batch.changes) {
              if (subject.kind !== "kv") continue;
              const { key: name, value } = subject.entry;
              if (!firstWrite.has(name)) firstWrite.set(name, batch.revision);
              if (action === "delete" || action === "expire") state.delete(name);
              else state.set(name, Buffer.from(value).toString());
            }
            seen[batch.revision] = new Map(state);
          }
        };
        for (const one of steps) {
          if (one.kind === "put") await put(writer, one.key, one.text);
          else if (one.kind === "brief") await writer.kvPut(one.key, Buffer.from(one.text), { ttlMs: 1000 });
          else if (one.kind === "delete") await writer.kvDelete(one.key);
          else if (one.kind === "tree") await writer.kvDeleteTree(one.prefix);
          else if (one.kind === "txn")
            await writer.txn(one.keys.map((name) => ({ ...set, key: name, value: Buffer.from(one.text) })));
          else if (one.kind === "mixed") {
            const tree = { ...set, verb: "delete-tree", key: "h/b", value: Buffer.from("") } as const;
            await writer.txn([tree, { ...set, key: one.key, value: Buffer.from(one.text) }]);
          } else await clock.advance(1500);
          tick();
        }
        for (const [revision, expected] of seen.entries()) {
          if (!expected) continue;
          for (const name of keys)
            if (revision >= (firstWrite.get(name) ?? Number.POSITIVE_INFINITY))
              expect(textAt(registry, name, revision), `${name} at ${revision}`).toBe(expected.get(name));
        }
      }),
      { numRuns: 60 },
    );
  });

  test("is limited by number, immediately", async () => {
    const { registry, writer, store } = await open();
    await writer.putHistoryRule({ ...rule, versions: 3 });
    for (let i = 0; i < 10; i++) await put(writer, "h/a", `${i}`);
    expect(registry.history.versions("h/a")).toHaveLength(3);
    expect((await store.range("kv-history/")).items).toHaveLength(3);
    const [oldest] = registry.history.versions("h/a");
    expect(() => kvAt(registry, "h/a", (oldest?.revision ?? 0) - 1)).toThrow(
      expect.objectContaining({ code: "REGISTRY_COMPACTED" }),
    );
  });

  test("is written for every key of the largest transaction, also when old versions are due", async () => {
    const { registry, writer, clock, store } = await open();
    await writer.putHistoryRule({ ...rule, versions: 2 });
    const keys = Array.from({ length: txnOperationsMax }, (_, n) => `h/${n}`);
    for (const text of ["1", "2", "3"]) {
      const { outcomes } = await writer.txn(keys.map((key) => ({ ...set, key, value: Buffer.from(text) })));
      expect(outcomes).toEqual(
        keys.map((key) => ({ kind: "kv", entry: { ...registry.kv(key), value: new Uint8Array() } })),
      );
    }
    await writer.txn(keys.map((key) => ({ ...set, verb: "delete", key, value: new Uint8Array() })));
    await clock.advance(historyTickMs);
    for (const key of keys)
      expect(registry.history.versions(key).map(({ action }) => action)).toEqual(["put", "delete"]);
    expect((await store.range("kv-history/")).items).toHaveLength(2 * keys.length);
  });

  test("is limited by age, and keeps the versions needed to answer within that age", async () => {
    const { registry, writer, clock, store } = await open();
    await writer.putHistoryRule({ ...rule, ageMs: 10 * historyTickMs });
    await put(writer, "h/a", "1");
    await clock.advance(historyTickMs * 20);
    const { revision } = await put(writer, "h/a", "2");
    await clock.advance(historyTickMs * 5);
    expect(textAt(registry, "h/a", revision - 1)).toBe("1");
    await clock.advance(historyTickMs * 20);
    expect(registry.history.versions("h/a")).toHaveLength(1);
    await writer.kvDeleteTree("h/");
    await clock.advance(historyTickMs * 20);
    expect((await store.range("kv-history/")).items).toEqual([]);
  });

  test("is limited by total size: the oldest versions are deleted first", async () => {
    const { registry, writer, clock } = await open({ bytesMax: 3000 });
    await writer.putHistoryRule(rule);
    for (let i = 0; i < 9; i++) {
      await clock.advance(1);
      await put(writer, `h/${i}`, "x".repeat(900));
    }
    await clock.advance(historyTickMs);
    expect(registry.history.bytes).toBeLessThanOrEqual(3000);
    expect(registry.history.versions("h/8")).toHaveLength(1);
    expect(registry.history.versions("h/0")).toEqual([]);
  });

  test("is deleted with its rule, and does not invent changes from times without a rule", async () => {
    const { registry, writer, clock, store } = await open();
    await writer.putHistoryRule(rule);
    const { revision } = await put(writer, "h/a", "1");
    await writer.deleteHistoryRule("h/");
    await put(writer, "h/a", "2");
    await writer.putHistoryRule(rule);
    const third = await put(writer, "h/a", "3");
    for (const at of [revision, third.revision - 1])
      expect(() => kvAt(registry, "h/a", at)).toThrow(
        expect.objectContaining({ code: "REGISTRY_COMPACTED" }),
      );
    expect(textAt(registry, "h/a", third.revision)).toBe("3");
    await writer.deleteHistoryRule("h/");
    await clock.advance(historyTickMs);
    expect((await store.range("kv-history/")).items).toEqual([]);
  });

  test("is unchanged after a restart", async () => {
    const { registry, writer, store, clock } = await open();
    await writer.putHistoryRule(rule);
    await put(writer, "h/a", "1");
    await writer.kvDeleteTree("");
    await put(writer, "h/a", "2");
    const again = await Registry.open({ store, clock, datacenter: "dc1" });
    expect(again.history.versions("h/a")).toEqual(registry.history.versions("h/a"));
    expect(again.history.rules()).toEqual([rule]);
    await again.close();
  });

  test("contains the deletion of a key that its server had not seen yet", async () => {
    const { store, writer: other, clock } = await open();
    let release: () => void = () => undefined;
    const blocked = new Promise<void>((resolve) => {
      release = resolve;
    });
    let isBlocked = false;
    const slow = gated(store, { beforeBatch: async () => (isBlocked ? blocked : undefined) });
    const registry = await Registry.open({ store: slow, clock, datacenter: "dc1" });
    const writer = new RegistryWriter({ store, registry, clock });
    await writer.putHistoryRule(rule);
    isBlocked = true;
    await put(other, "h/a", "1");
    expect(registry.kv("h/a")).toBeUndefined();
    const deleted = writer.kvDelete("h/a");
    setImmediate(release);
    await deleted;
    expect(registry.kv("h/a")).toBeUndefined();
    expect(registry.history.versions("h/a").map(({ action }) => action)).toEqual(["put", "delete"]);
    await registry.close();
  });

  test("is not kept for other keys, which cost nothing", async () => {
    const { writer, store } = await open();
    await writer.putHistoryRule(rule);
    await put(writer, "other", "1");
    await writer.kvDelete("other");
    await writer.kvDeleteTree("o");
    expect((await store.range("kv-history")).items.map((item) => item.key)).toEqual([
      "kv-history-rules/h%2F",
    ]);
  });
});

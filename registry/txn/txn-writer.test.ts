/** Transactions with a concurrent change between planning and commit. */
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { gated } from "../../test/fixtures/gated-store.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import type { KvOperation } from "./txn-model.ts";

const bytes = (text: string) => Buffer.from(text);

function kv(verb: KvOperation["verb"], key: string, more: Partial<KvOperation> = {}): KvOperation {
  return { kind: "kv", verb, key, value: bytes("txn"), flags: 0n, index: 0, session: "", ...more };
}

/** A writer that runs `between` once before each of its transactions. */
async function disturbed(between: (writer: RegistryWriter) => Promise<unknown>) {
  const store = new MemoryStore();
  const registry = await Registry.open({ store, clock: systemClock, datacenter: "dc1" });
  onTestFinished(() => registry.close());
  const writer = new RegistryWriter({ store, registry, clock: systemClock });
  let isDone = false;
  const gate = gated(store, {
    beforeTxn: async ({ success }) => {
      if (isDone || !success.some(({ op }) => op === "put" || op === "delete")) return;
      isDone = true;
      await between(writer);
    },
  });
  return { registry, writer, late: new RegistryWriter({ store: gate, registry, clock: systemClock }) };
}

test("a condition is checked again if the entry changed before the commit", async () => {
  const { registry, writer, late } = await disturbed((other) => other.kvPut("a", bytes("other")));
  await writer.kvPut("a", bytes("1"));
  const index = registry.kv("a")?.modifyIndex ?? 0;
  const { errors } = await late.txn([kv("check-index", "a", { index }), kv("set", "b")]);
  expect(errors).toMatchObject([{ at: 0 }]);
  expect(registry.kv("b")).toBeUndefined();
});

test("a transaction whose conditions still hold succeeds and reads the changed entry", async () => {
  const { registry, writer, late } = await disturbed((other) => other.kvPut("a", bytes("2"), { flags: 9n }));
  await writer.kvPut("a", bytes("1"));
  const { errors, outcomes } = await late.txn([kv("get", "a"), kv("set", "b")]);
  expect(errors).toEqual([]);
  const [read] = outcomes;
  expect(read?.kind === "kv" && [Buffer.from(read.entry.value).toString(), read.entry.flags]).toEqual([
    "2",
    9n,
  ]);
  expect(registry.kv("b")).toBeDefined();
});

test("an absent key that is created meanwhile no longer counts as absent", async () => {
  const { registry, late } = await disturbed((other) => other.kvPut("a", bytes("2")));
  const { errors } = await late.txn([kv("check-not-exists", "a"), kv("set", "b")]);
  expect(errors).toEqual([{ at: 0, what: 'key "a" exists' }]);
  expect(registry.kv("b")).toBeUndefined();
});

test("get-tree copies no value in a transaction that only reads, and has limits", async () => {
  const { registry, writer } = await disturbed(async () => undefined);
  for (const key of ["big/a", "big/b", "big/c"]) await writer.kvPut(key, Buffer.alloc(500_000));
  const trees = (key: string) => Array.from({ length: 63 }, () => kv("get-tree", key));
  const { outcomes } = await writer.txn(trees("big/"));
  expect(outcomes).toHaveLength(3 * 63);
  expect(outcomes[0]?.entry === registry.kv("big/a")).toBe(true);
  await expect(writer.txn([...trees("big/"), kv("set", "b")])).rejects.toMatchObject({
    details: { limit: "treeReadBytesMax" },
  });
  expect(registry.kv("b")).toBeUndefined();
  const refuse = () => {
    throw new Error("no rights");
  };
  await expect(writer.txn([...trees("big/"), kv("set", "b")], refuse)).rejects.toThrow("no rights");
  for (let n = 0; n < 64; n++)
    await writer.txn(Array.from({ length: 64 }, (_, at) => kv("set", `many/${n}/${at}`)));
  await expect(writer.txn(trees("many/"))).rejects.toMatchObject({ details: { limit: "treeKeysMax" } });
});

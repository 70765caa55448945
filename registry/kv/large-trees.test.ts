import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { call, startApi } from "../../test/fixtures/api.ts";
import { kvKey } from "../keys.ts";
import { Registry } from "../registry.ts";
import { RegistryWriter } from "../registry-writer.ts";
import { encodeKv } from "./kv-codec.ts";
import { treeKeysMax, treeParts, treeWholeKeysMax } from "./large-trees.ts";

test("the parts of a folder are small, stay within it, and leave only keys that begin many others", async () => {
  const name = fc.string({
    unit: fc.constantFrom("a", "b", "/", "é", "😀", "😁", "𝄞", "\uffff"),
    maxLength: 5,
  });
  const names = fc.uniqueArray(name, { maxLength: 300, size: "max" });
  await fc.assert(
    fc.property(names, fc.integer({ min: 1, max: 100 }), (unsorted, keysMax) => {
      const keys = unsorted.map((each) => `jobs/${each}`).sort();
      const below = (prefix: string) => keys.filter((key) => key.startsWith(prefix));
      const parts = treeParts(keys, keysMax);
      for (const part of parts) expect(part.flatMap(below).length).toBeLessThanOrEqual(keysMax);
      expect(parts.flat().filter((each) => !each.startsWith("jobs/") || !each.isWellFormed())).toEqual([]);
      const deleted = parts.flat().flatMap(below);
      expect(new Set(deleted).size).toBe(deleted.length);
      for (const left of keys.filter((key) => !deleted.includes(key)))
        expect(below(left).length).toBeGreaterThan(Math.min(keysMax, keys.length - 1));
    }),
  );
});

test("numbered keys fill their parts, and a wide alphabet does not exceed a transaction", () => {
  const numbered = Array.from({ length: 200_000 }, (_, at) => `jobs/${`${at}`.padStart(85, "0")}`);
  expect(treeParts(numbered)).toHaveLength(40);
  const wide = Array.from({ length: 130 }, (_, at) => String.fromCodePoint(0x4e00 + at));
  expect(treeParts(wide).map(({ length }) => length)).toEqual([64, 64, 2]);
});

test.for([
  [treeWholeKeysMax, [0]],
  [treeWholeKeysMax + 1, [15_001, 10_001, 5001, 1, 0]],
] as const)("a folder of %i keys shrinks to %j, and its neighbours stay", async ([count, steps]) => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const value = encodeKv({ flags: 0n, lockIndex: 0, value: Buffer.from("v") });
  const numbered = Array.from({ length: count - 1 }, (_, at) => `jobs/${`${at}`.padStart(5, "0")}`);
  const items = ["jobs", "jobs/", ...numbered, "jobs0"].map((key) => ({ key: kvKey(key), value }));
  await store.replace({ items, replaces: () => true });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  onTestFinished(() => registry.close());
  const seen: number[] = [];
  registry.onChange(() => seen.push(registry.kvKeys("jobs/").length));
  await new RegistryWriter({ store, registry, clock }).kvDeleteTree("jobs/");
  expect(seen).toEqual(steps);
  expect(registry.kvKeys("")).toEqual(["jobs", "jobs0"]);
});

test("a transaction that deletes too many keys is refused whole, and longer prefixes work", async () => {
  const store = new MemoryStore({ clock: systemClock });
  const value = encodeKv({ flags: 0n, lockIndex: 0, value: Buffer.alloc(0) });
  const keys = Array.from(
    { length: treeKeysMax + 1 },
    (_, at) => `${at < 100_000 ? "jobs-old" : "jobs"}/${at}`,
  );
  await store.replace({ items: keys.map((key) => ({ key: kvKey(key), value })), replaces: () => true });
  const api = await startApi({ store });
  const trees = (...prefixes: string[]) => prefixes.map((Key) => ({ KV: { Verb: "delete-tree", Key } }));
  const refused = await call(api, "PUT /v1/txn", trees("jobs/", "jobs-old/"));
  expect(refused.text).toMatch(
    /more than 250000 keys; delete them in several requests, with longer prefixes/,
  );
  expect(api.registry.kvKeys("jobs")).toHaveLength(keys.length);
  // Keys below several prefixes count once.
  await call(api, "PUT /v1/txn", trees("jobs-", "jobs-o", "jobs-ol", "jobs-old", "jobs-old/"));
  expect(api.registry.kvKeys("jobs")).toHaveLength(keys.length - 100_000);
});

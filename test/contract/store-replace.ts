/** The store contract for replacing many items: one revision, whatever the limits of a transaction are. */
import { describe, expect, test } from "vitest";
import { bytes, keys, type MakeStore, put, storesOf, take, text, words, write } from "./store-subject.ts";

export function replaceContract(name: string, make: MakeStore): void {
  const { open, signal } = storesOf(make);
  const item = (at: number) => ({ key: `new/${String(at).padStart(6, "0")}`, value: bytes(`${at}`) });

  describe(`${name} replacement`, () => {
    test("larger than any transaction takes one revision, and leaves equal items unchanged", async () => {
      const { store } = await open();
      await write(store, put("old/a", "1"));
      await write(store, put("keep/a", "1"));
      const { revision } = await write(store, put("new/000001", "1"));
      const batches = take(store.watch("", revision + 1, signal()), 1);
      const items = Array.from({ length: 700 }, (_, at) => item(at));
      const done = await store.replace({ items, replaces: ({ key }) => !key.startsWith("keep/") });
      expect(done).toBeGreaterThan(revision);
      const stored = await store.range("");
      expect([stored.revision, stored.items.length]).toEqual([done, 701]);
      expect(stored.items.find(({ key }) => key === "new/000001")?.modRevision).toBe(revision);
      expect(stored.items.some(({ key }) => key === "old/a")).toBe(false);
      const [batch] = await batches;
      expect(batch?.revision).toBe(done);
      expect(batch?.events).toHaveLength(700);
      expect(batch?.events.map(words)).toContain("delete old/a");
      expect(batch?.events.map(words)).toContain("create new/000000=0");
    });

    test("removes the leases of the items it writes, and later writes continue from it", async () => {
      const { store } = await open();
      const { id } = await store.grantLease(60_000);
      await write(store, put("new/000001", "1", id));
      const first = await store.replace({ items: [item(1)], replaces: () => true });
      await store.revokeLease(id);
      expect(await keys(store)).toEqual(["new/000001"]);
      const next = take(store.watch("", first + 1, signal()), 1);
      const { revision } = await write(store, put("new/000001", "2"));
      expect((await next).map((batch) => [batch.revision, ...batch.events.map(words)])).toEqual([
        [revision, "put new/000001=2"],
      ]);
    });

    test("without changes keeps the revision", async () => {
      const { store } = await open();
      const { revision } = await write(store, put("new/000001", "1"));
      expect(await store.replace({ items: [item(1)], replaces: () => true })).toBe(revision);
    });

    test("accepts any bytes, and values of the maximum size", async () => {
      const { store } = await open();
      const large = Uint8Array.from({ length: 200_000 }, (_, at) => at);
      const items = ["a", "b", "c", "d", "e"].map((key) => ({ key, value: large }));
      await store.replace({ items: [...items, { key: "empty", value: bytes("") }], replaces: () => true });
      const stored = (await store.range("")).items;
      expect(stored.map(({ key }) => key)).toEqual(["a", "b", "c", "d", "e", "empty"]);
      expect(stored.slice(0, 5).every(({ value }) => Buffer.compare(value, large) === 0)).toBe(true);
      expect(text(stored[5])).toBe("");
    });

    test("with an item above the limit changes nothing", async () => {
      const { store } = await open({ valueBytesMax: 10 });
      await write(store, put("a", "1"));
      const items = [item(1), { key: "big", value: bytes("12345678901") }];
      await expect(store.replace({ items, replaces: () => true })).rejects.toMatchObject({
        code: "STORE_LIMIT",
      });
      expect(await keys(store)).toEqual(["a"]);
    });
  });
}

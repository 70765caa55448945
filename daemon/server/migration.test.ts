import { expect, test } from "vitest";
import { systemClock as clock } from "../../base/clock/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { faulty, put, text, write } from "../../test/contract/store-subject.ts";
import { recordMigration } from "./migration.ts";

const unwrap = {
  prefix: "a/",
  rewrite: (record: unknown) => Object(record).old,
  describe: (records: number) => `Unwrap ${records}.`,
};
const contentOf = async (store: MemoryStore) => (await store.range("")).items.map(text);

test("only the records of the old form are counted and rewritten, and a second run writes nothing", async () => {
  const store = new MemoryStore({ clock });
  await write(
    store,
    put("a/1", '{"old":[1]}'),
    put("a/2", "[2]"),
    put("a/3", "damaged"),
    put("b", '{"old":[4]}'),
  );
  const { plan, apply } = recordMigration(store, unwrap);
  expect(await plan()).toEqual(["Unwrap 1."]);
  await apply();
  expect(await contentOf(store)).toEqual(["[1]", "[2]", "damaged", '{"old":[4]}']);
  const { revision } = await store.range("");
  await apply();
  expect([await plan(), (await store.range("")).revision]).toEqual([[], revision]);
});

test("a record that a client deletes during the migration stays deleted", async () => {
  const memory = new MemoryStore({ clock });
  await write(memory, put("a/1", '{"old":[1]}'));
  const store = faulty(memory);
  store.txn.mockImplementationOnce(async (read) => {
    const result = await memory.txn(read);
    await write(memory, { op: "delete", key: "a/1" });
    return result;
  });
  await recordMigration(store, unwrap).apply();
  expect(await contentOf(memory)).toEqual([]);
});

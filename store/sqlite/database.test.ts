import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { Database } from "./database.ts";
import { itemsOf } from "./item-pages.ts";
import type { Changes, ItemRow } from "./protocol.ts";

let directory: string;
let database: Database;

beforeEach(() => {
  directory = testDirectory();
  database = openDatabase("id", false);
});
afterEach(() => {
  database.close();
});

function openDatabase(newId: string, isEarlierCopy: boolean): Database {
  return Database.open({ path: join(directory, "store.db"), fileBytesMax: 1 << 20, newId, isEarlierCopy });
}

function changes(revision: number, ...puts: readonly Partial<ItemRow>[]): Changes {
  const rows = puts.map(
    (row) => ({ createRevision: 2, modRevision: 2, version: 1, lease: null, ...row }) as ItemRow,
  );
  return { revision, puts: rows, deletes: [], leasesGranted: [], leasesEnded: [] };
}

test("a commit that fails in the middle changes nothing, and the next one succeeds", () => {
  const good = { key: "good", value: new Uint8Array(1) };
  // Without a value, the table refuses the row after the first one was inserted.
  expect(() =>
    database.commit(changes(2, good, { key: "bad", value: null as unknown as Uint8Array })),
  ).toThrow();
  expect([[...database.pages()].flatMap(itemsOf), database.head().revision]).toEqual([[], 1]);
  database.commit(changes(2, good));
  expect([[...database.pages()].flatMap(itemsOf).map((row) => row.key), database.head().revision]).toEqual([
    ["good"],
    2,
  ]);
});

test("a lease that is granted and ended in one group is not stored", () => {
  const group = {
    ...changes(1),
    leasesGranted: [
      { id: "a", ttlMs: 1 },
      { id: "b", ttlMs: 1 },
    ],
    leasesEnded: ["a"],
  };
  database.commit(group);
  expect(database.head().leases).toEqual([{ id: "b", ttlMs: 1 }]);
});

test("pages() returns every item as it was written, whatever its bytes", () => {
  const lengths = [0, 1, 18, 512, 513, 3000];
  const rows = Array.from({ length: 600 }, (_, at) => ({
    key: `${String(at).padStart(3, "0")}/\0"\\ü😀`,
    value: Uint8Array.from({ length: lengths[at % 50] ?? at % 7 }, (_, byte) => (at * byte) % 256),
    createRevision: at + 2,
    modRevision: 2 ** 40 + at,
    version: at + 1,
    ...(at % 3 === 0 && { lease: `l${at}` }),
  }));
  database.commit(changes(2 ** 41, ...rows));
  expect([...database.pages()].flatMap(itemsOf)).toStrictEqual(rows);
});

test("an empty value is kept", () => {
  database.commit(changes(2, { key: "empty", value: new Uint8Array() }));
  expect([...database.pages()].flatMap(itemsOf)).toMatchObject([{ key: "empty", value: new Uint8Array() }]);
});

test("a copy of an earlier state gets a new id and keeps its contents", () => {
  database.commit(changes(2, { key: "k", value: new Uint8Array(1) }));
  database.close();
  database = openDatabase("other", false);
  expect(database.head().id).toBe("id");
  database.close();
  database = openDatabase("other", true);
  expect([database.head().id, [...database.pages()].flatMap(itemsOf).length]).toEqual(["other", 1]);
});

import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { access, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, onTestFinished, test, vi } from "vitest";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { KeptDatabase } from "./kept-database.ts";
import { readMarker } from "./move-marker.ts";
import { SqliteStore } from "./sqlite-store.ts";

const marker = { spec: "etcd:https://192.0.2.1:8504", move: "move" };

async function start() {
  const path = join(testDirectory(), "data", "store.sqlite");
  const store = await SqliteStore.open(path);
  const put = (key: string) => store.txn({ success: [{ op: "put", key, value: Buffer.from(key) }] });
  await put("before");
  return { path, store, put };
}

/** Opens a copy of the files as they are, which is what a start after `kill -9` would find. */
async function afterCrash(path: string) {
  const copy = join(testDirectory(), "store.sqlite");
  for (const suffix of ["", "-wal"])
    if (existsSync(path + suffix)) writeFileSync(copy + suffix, readFileSync(path + suffix));
  const store = await SqliteStore.open(copy);
  const { items } = await store.range("");
  await store.close();
  return { id: store.id, keys: items.map(({ key }) => key) };
}

test.each([
  ["directory", (path: string) => dirname(path)],
  ["file", (path: string) => path],
  ["log", (path: string) => `${path}-wal`],
])("no acknowledged write is lost when the store's %s is removed", async (_, removed) => {
  const { path, store, put } = await start();
  rmSync(removed(path), { recursive: true });
  await put("later");
  expect(await afterCrash(path)).toEqual({ id: store.id, keys: ["before", "later"] });
  expect(readdirSync(dirname(path))).toEqual(["store.sqlite", "store.sqlite-wal"]);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  await store.close();
});

test("a removed store is written again without a write, and at the latest when it closes", async () => {
  const { path, store } = await start();
  rmSync(dirname(path), { recursive: true });
  await expect.poll(() => existsSync(`${path}-wal`)).toBe(true);
  rmSync(dirname(path), { recursive: true, maxRetries: 5 });
  await store.close();
  expect(await afterCrash(path)).toEqual({ id: store.id, keys: ["before"] });
});

test.each([
  ["directory", (path: string) => dirname(path)],
  ["log", (path: string) => `${path}-wal`],
])("the store survives if its %s is removed again at any moment of the repair", async (_, removed) => {
  const { path, store, put } = await start();
  const keys = ["before"];
  const remove = () => rm(removed(path), { recursive: true, force: true, maxRetries: 20, retryDelay: 1 });
  for (let turns = 0; turns < 200; turns += 5) {
    await remove();
    const key = `key ${1000 + turns}`;
    const writing = put(key).then(
      () => keys.push(key),
      () => {},
    );
    for (let turn = 0; turn < turns; turn++) await access(".");
    await remove();
    await writing;
  }
  await put("later");
  expect(await afterCrash(path)).toEqual({
    id: store.id,
    keys: expect.arrayContaining([...keys, "later"]),
  });
  await store.close();
});

test.each([
  ["directory", (path: string) => dirname(path)],
  ["log", (path: string) => `${path}-wal`],
])("the repair of a removed %s survives the loss of the directory before each statement", (_, removed) => {
  const { exec } = DatabaseSync.prototype;
  let onStatement = () => {};
  const spy = vi.spyOn(DatabaseSync.prototype, "exec").mockImplementation(function (this: DatabaseSync, sql) {
    onStatement();
    exec.call(this, sql);
  });
  onTestFinished(() => spy.mockRestore());
  for (let at = 0; at < 8; at++) {
    const path = join(testDirectory(), "data", "store.sqlite");
    const kept = new KeptDatabase(
      { path, newId: "id", fileBytesMax: 2 ** 30, isEarlierCopy: false },
      () => {},
    );
    kept.commit({ deletes: [], puts: [], leasesGranted: [], leasesEnded: [], revision: 7 });
    rmSync(removed(path), { recursive: true });
    let left = at;
    onStatement = () => void (left-- === 0 && rmSync(dirname(path), { recursive: true }));
    kept.ensurePresent();
    onStatement = () => {};
    expect(kept.database.head()).toMatchObject({ id: "id", revision: 7 });
    expect(readdirSync(dirname(path))).toEqual(["store.sqlite", "store.sqlite-wal"]);
    kept.close();
  }
});

test("a commit returns only when the files have it, although they vanish after the last check", async () => {
  const path = join(testDirectory(), "data", "store.sqlite");
  const kept = new KeptDatabase({ path, newId: "id", fileBytesMax: 2 ** 30, isEarlierCopy: false }, () => {});
  onTestFinished(() => kept.close());
  rmSync(dirname(path), { recursive: true });
  kept.commit({ deletes: [], puts: [], leasesGranted: [], leasesEnded: [], revision: 7 });
  expect(await afterCrash(path)).toEqual({ id: "id", keys: [] });
});

test("a repair is reported once, a replaced file is refused with its fix, and a closed file can be opened again", () => {
  const options = {
    path: join(testDirectory(), "store.sqlite"),
    newId: "id",
    fileBytesMax: 2 ** 30,
    isEarlierCopy: false,
  };
  const onRestored = vi.fn();
  const kept = new KeptDatabase(options, onRestored);
  rmSync(options.path);
  for (let check = 0; check < 3; check++) kept.ensurePresent();
  expect(onRestored).toHaveBeenCalledOnce();
  kept.close();
  const again = new KeptDatabase(options, onRestored);
  onTestFinished(() => again.close());
  rmSync(options.path);
  writeFileSync(options.path, "other");
  expect(() => again.ensurePresent()).toThrow("remove that file from the directory");
});

test("the marker of a move replaces even a file that was removed, and leaves no log", () => {
  const path = join(testDirectory(), "store.sqlite");
  const kept = new KeptDatabase({ path, newId: "id", fileBytesMax: 2 ** 30, isEarlierCopy: false }, () => {});
  rmSync(path);
  kept.retire(marker);
  expect([readMarker(path), readdirSync(dirname(path))]).toMatchObject([marker, ["store.sqlite"]]);
});

test("a retired store takes no more writes, and counts as broken", async () => {
  const { path, store, put } = await start();
  const isBroken = () => (store as unknown as { broken: boolean }).broken;
  expect(isBroken()).toBe(false);
  await store.hold();
  await store.retire(marker);
  store.release();
  await expect(put("later")).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
  expect([readMarker(path), isBroken()]).toMatchObject([marker, true]);
  await store.close();
});

test("writes are refused while another file has the store's path, and the advice ends that", async () => {
  const { path, store, put } = await start();
  writeFileSync(`${path}.other`, "other");
  renameSync(`${path}.other`, path);
  await expect(put("refused")).rejects.toThrow("another file has replaced it; remove that file");
  expect(readFileSync(path, "utf8")).toBe("other");
  rmSync(path);
  await put("later");
  expect((await afterCrash(path)).keys).toEqual(["before", "later"]);
  await store.close();
});

/** The move from SQLite to a real etcd. The contract on its result is test/long/store-moved.test.ts. */
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { systemClock } from "../base/clock/index.ts";
import { keys, put, take, words, write } from "../test/contract/store-subject.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { testDirectory } from "../test/fixtures/directory.ts";
import { runAsync } from "../test/lab/command.ts";
import { EtcdCluster } from "../test/lab/etcd-cluster.ts";
import { MovableStore, type MovableStoreOptions, type MoveStep } from "./movable-store.ts";
import { movedTo, type OpenOptions, openStore } from "./open-store.ts";
import { readAll } from "./pages.ts";
import { SqliteStore } from "./sqlite/sqlite-store.ts";
import type { Compare, Store } from "./store.ts";

let etcd: EtcdCluster;
let prefixes = 0;

beforeAll(async () => {
  etcd = await EtcdCluster.start({ size: 1 });
});

afterAll(() => etcd?.dispose());

function closedAfterTest<T extends Store>(store: T): T {
  onTestFinished(() => store.close());
  return store;
}

/** A path, an empty prefix in etcd, and the ways to open them. No lease ends in SQLite. */
function place(path = join(testDirectory(), "store.sqlite")) {
  const target = { spec: `etcd:${etcd.urls}`, access: { prefix: `move-${prefixes++}/` } };
  return {
    path,
    target,
    embedded: async (options?: MovableStoreOptions) =>
      closedAfterTest(new MovableStore(await SqliteStore.open(path, { clock: new ManualClock() }), options)),
    byPath: async (options?: OpenOptions) => closedAfterTest(await openStore(`sqlite:${path}`, options)),
    byUrl: async (options?: OpenOptions) =>
      closedAfterTest(await openStore(target.spec, { ...target, ...options })),
  };
}

async function content(store: Store) {
  return (await readAll(store, [""])).items;
}

function signal(): AbortSignal {
  const ending = new AbortController();
  onTestFinished(() => ending.abort());
  return ending.signal;
}

/** Brings the revision of the store above that of etcd, or leaves it below. */
async function fill(store: Store, count: number): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, index) => write(store, put(`filler/${index}`, "x"))));
}

test("a moved store has the same id, items and revisions for its process, the next one and other servers", async () => {
  const { path, target, embedded, byPath, byUrl } = place();
  const store = await embedded();
  await fill(store, 1000);
  const lease = await store.grantLease(60_000);
  await write(store, put("a", "1"), put("日本語\u0001", ""), put("large", "x".repeat(1024 * 1024)));
  const { revision } = await write(store, put("a", "2"), put("leased", "3", lease.id));
  const before = await content(store);
  expect(movedTo(`sqlite:${path}`)).toBeUndefined();
  // Looking for the marker has not released the lock of the file.
  await expect(SqliteStore.open(path)).rejects.toMatchObject({ code: "STORE_LOCKED" });

  await Promise.all([store.moveTo(target), store.moveTo(target)]);

  expect(movedTo(`sqlite:${path}`)).toEqual(target);
  expect(readdirSync(dirname(path))).toEqual(["store.sqlite"]);
  expect((await store.range("a")).revision).toBe(revision);
  for (const each of [store, await byPath(), await byUrl()]) {
    expect(each.id).toBe(store.id);
    expect(JSON.stringify(await content(each)) === JSON.stringify(before)).toBe(true);
    await each.keepAlive(lease.id);
  }
  const other = await byUrl();
  const written = await write(other, put("a", "4"));
  expect(written.revision).toBeGreaterThan(revision);
  expect((await store.range("a")).items).toMatchObject([
    { createRevision: revision - 1, modRevision: written.revision, version: 3 },
  ]);
  await other.revokeLease(lease.id);
  expect(await keys(store, "leased")).toEqual([]);
});

test.each([0, 3000])(
  "a comparison holds after the move exactly if it held before (%i fillers)",
  async (count) => {
    const { target, embedded, byUrl } = place();
    const store = await embedded();
    await fill(store, count);
    const first = (await write(store, put("same", "1"), put("changed", "1"), put("again", "1"))).revision;
    const second = (await write(store, put("same", "2"), put("gone", "1"))).revision;
    await store.moveTo(target);
    const third = (await write(store, put("changed", "2"), { op: "delete", key: "gone" })).revision;
    await write(store, { op: "delete", key: "again" });
    const last = (await write(store, put("again", "2"))).revision;
    const other = await byUrl();
    const holds = async (compare: Compare) =>
      (await other.txn({ compare: [compare], success: [] })).succeeded;
    const expected = { same: [first, second], changed: [first, third], again: [last, last], gone: [0, 0] };
    for (const [key, [created, modified]] of Object.entries(expected))
      for (const revision of new Set([0, 1, first, second, second + 1, third, last, last + 1])) {
        expect(await holds({ key, createRevision: revision }), `${key} ${revision}`).toBe(
          revision === created,
        );
        expect(await holds({ key, modRevision: revision }), `${key} ${revision}`).toBe(revision === modified);
      }
  },
);

test("a move under continuous writes loses no write, and a watch gets each one once and in order", async () => {
  const { target, embedded, byUrl } = place();
  const store = await embedded();
  await fill(store, 3000);
  const start = (await store.range("", { limit: 0 })).revision;
  const watched: number[] = [];
  const ending = signal();
  void (async () => {
    for await (const { revision } of store.watch("", start + 1, ending)) watched.push(revision);
  })().catch(() => undefined);
  const acknowledged: number[] = [];
  const counts = [0, 0, 0, 0];
  let stopAt = Number.POSITIVE_INFINITY;
  const count = async (writer: number) => {
    let lease = await store.grantLease(60_000);
    for (let modRevision = 0, index = 0; acknowledged.length < stopAt; counts[writer] = ++index) {
      const key = `count/${writer}`;
      const previous = lease;
      if (index % 5 === 0) lease = await store.grantLease(60_000);
      const { succeeded, revision } = await store.txn({
        compare: [{ key, modRevision }],
        success: [
          put(key, `${index}`, lease.id),
          put(`${key}/${index}`, ""),
          { op: "delete", key: `${key}/${index - 2}` },
        ],
      });
      expect(succeeded).toBe(true);
      modRevision = revision;
      acknowledged.push(revision);
      if (previous !== lease) await store.revokeLease(previous.id);
    }
  };
  const writers = Promise.all(counts.map((_, writer) => count(writer)));
  await store.moveTo(target);
  expect(acknowledged.length).toBeGreaterThan(0);
  stopAt = acknowledged.length + 40;
  await writers;

  await expect.poll(() => watched).toEqual(acknowledged.toSorted((a, b) => a - b));
  const { items } = await (await byUrl()).range("count/");
  expect(items.map(({ key, version }) => `${key} ${version}`)).toEqual(
    counts.flatMap((total, writer) =>
      [`count/${writer} ${total}`, ...[1, 2].map((back) => `count/${writer}/${total - back} 1`)].toSorted(),
    ),
  );
  // The history from before the move is still there for a slow reader.
  expect((await take(store.watch("", start + 1, signal()), watched.length)).at(-1)?.revision).toBe(
    watched.at(-1),
  );
});

test("a short lease that etcd ends during the move is copied again, and expires there when it is left alone", async () => {
  const { target, embedded } = place();
  const store: MovableStore = await embedded({
    onStep(step) {
      if (step !== "copied") return;
      const fields = etcd.ctl(["get", `${target.access.prefix}data/short`, "--write-out=fields"]);
      etcd.ctl(["lease", "revoke", BigInt(/"Lease" : (\d+)/.exec(fields)?.[1] ?? "").toString(16)]);
      void store.keepAlive(lease.id);
    },
  });
  // Outlasts two runs of etcdctl on a busy machine.
  const lease = await store.grantLease(4000);
  const { revision } = await write(store, put("short", "", lease.id));
  await store.moveTo(target);
  await store.keepAlive(lease.id);
  expect((await store.range("short")).items).toMatchObject([{ lease: lease.id, modRevision: revision }]);
  const [batch] = await take(store.watch("", revision + 1, signal()), 1);
  expect(batch?.events.map(words)).toEqual(["delete short"]);
});

test.each<[MoveStep, boolean]>([
  ["copied", false],
  ["paused", false],
  ["sealed", false],
  ["switched", true],
  ["opened", true],
])("kill -9 after the step %s leaves one store with all acknowledged writes", async (step, isMoved) => {
  const { path, target, embedded, byPath, byUrl } = place();
  const first = await embedded();
  await fill(first, 300);
  await first.close();
  const mover = join(import.meta.dirname, "../test/crash/store-mover.ts");
  const { stdout, stderr } = await runAsync([
    process.execPath,
    mover,
    path,
    target.spec,
    target.access.prefix,
    step,
  ]);
  const acknowledged = stdout.split("\n").filter((line) => line !== "");
  expect(acknowledged.length, stderr).toBeGreaterThan(0);

  expect(movedTo(`sqlite:${path}`) !== undefined).toBe(isMoved);
  if (step !== "opened") await expect(byUrl()).rejects.toThrow("has not finished; start the first server");
  const store = isMoved ? await byPath() : await embedded();
  await write(store, { op: "delete", key: "filler/0" });
  if (store instanceof MovableStore) await store.moveTo(target);

  const other = await byUrl();
  expect(other.id).toBe(first.id);
  expect(await keys(other, "written/")).toEqual(expect.arrayContaining(acknowledged));
  expect(await keys(other, "filler/")).toHaveLength(299);
  expect(await content(other)).toEqual(await content(store));
});

describe("a failed move leaves SQLite as the store, and can be repeated:", () => {
  test("etcd stops responding in the pause", async () => {
    const { path, target, embedded, byUrl } = place();
    let waiting: Promise<unknown> | undefined;
    const store = await embedded({
      onStep(step) {
        if (step !== "paused" || waiting) return;
        etcd.signal(0, "SIGSTOP");
        waiting = write(store, put("waiting", ""));
      },
    });
    const failure = await store.moveTo(target).catch((error: unknown) => error);
    etcd.signal(0, "SIGCONT");
    expect(failure).toMatchObject({
      code: "STORE_UNAVAILABLE",
      message: expect.stringContaining("the store stays in SQLite"),
    });
    await waiting;
    expect(movedTo(`sqlite:${path}`)).toBeUndefined();
    await store.moveTo(target);
    expect(await keys(await byUrl())).toEqual(["waiting"]);
  });

  test("etcd is so slow that it may have ended a lease", async () => {
    const { target, embedded } = place();
    const ttlMs = 600_000;
    let skippedMs = 0;
    const store = await embedded({
      clock: { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs },
      onStep(step) {
        // The time passes within the last round, which has found by then that no lease needs a renewal.
        if (step === "paused" && skippedMs === 0) queueMicrotask(() => (skippedMs = ttlMs));
      },
    });
    await write(store, put("short", "", (await store.grantLease(ttlMs)).id));
    await expect(store.moveTo(target)).rejects.toThrow("too slow to keep a lease alive");
    await store.moveTo(target);
    expect(await keys(store)).toEqual(["short"]);
  });

  test("the marker cannot be written", async () => {
    const { path, target, embedded, byUrl } = place();
    const store = await embedded();
    mkdirSync(`${path}.moving`);
    await expect(store.moveTo(target)).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
    await write(store, put("later", ""));
    rmSync(`${path}.moving`, { recursive: true });
    await store.moveTo(target);
    expect(await keys(await byUrl())).toEqual(["later"]);
  });

  test("the target has a store, or is not an etcd", async () => {
    const { target, embedded, byUrl } = place();
    const store = await embedded();
    const foreign = await byUrl();
    await write(foreign, put("theirs", ""));
    for (const each of [target, { spec: "memory" }])
      await expect(store.moveTo(each)).rejects.toMatchObject({ code: "STORE_MOVE_REFUSED" });
    expect(await keys(foreign)).toEqual(["theirs"]);
    await store.moveTo(place().target);
  });

  test("the store is closed", async () => {
    const { target, embedded } = place();
    const store: MovableStore = await embedded({ onStep: (step) => step === "copied" && void store.close() });
    await write(store, put("kept", ""));
    await expect(store.moveTo(target)).rejects.toMatchObject({ code: "STORE_CLOSED" });
    await store.close();
    expect(await keys(await embedded())).toEqual(["kept"]);
  });
});

test("a move whose etcd is killed right after the switch finishes when etcd is back", async () => {
  const { target, embedded } = place();
  let restarting: Promise<void> | undefined;
  const store = await embedded({
    onStep(step) {
      if (step === "switched") restarting = etcd.kill(0).then(() => etcd.startMember(0));
    },
  });
  const { revision } = await write(store, put("kept", ""));
  await store.moveTo(target);
  await restarting;
  const { succeeded } = await store.txn({
    compare: [{ key: "kept", modRevision: revision }],
    success: [put("kept", "2")],
  });
  expect(succeeded).toBe(true);
});

describe("the path of a moved store", () => {
  async function moved(path?: string) {
    const moving = place(path);
    const store = await moving.embedded();
    await write(store, put("kept", ""));
    const items = await content(store);
    await store.moveTo(moving.target);
    await store.close();
    return { ...moving, id: store.id, items };
  }

  test("refuses an etcd without the store, and founds none there", async () => {
    const { target, byPath } = await moved();
    const empty = place().target;
    await expect(byPath({ movedTo: empty })).rejects.toMatchObject({
      code: "STORE_MOVED",
      message: expect.stringContaining("does not have it"),
    });
    expect(etcd.ctl(["get", "--prefix", empty.access.prefix])).toBe("");
    expect(await keys(await byPath({ movedTo: target }))).toEqual(["kept"]);
  });

  test("refuses a store that has lost the record of its revisions", async () => {
    const { target, byPath } = await moved();
    etcd.ctl(["del", `${target.access.prefix}origins/00000000`]);
    await expect(byPath()).rejects.toMatchObject({ code: "STORE_CORRUPT" });
  });

  test("keeps the revisions when a recovery gives the store a new id", async () => {
    const { id, items, byPath, byUrl } = await moved();
    const renamed = await byPath({ rollback: { isKnown: true, marks: () => [] } });
    expect(renamed.id).not.toBe(id);
    for (const store of [await byPath(), await byUrl()]) expect(await content(store)).toEqual(items);
  });

  test("may be a symbolic link, whose target is then the marker", async () => {
    const { path: file, embedded } = place();
    await (await embedded()).close();
    symlinkSync(file, `${file}.link`);
    const { target } = await moved(`${file}.link`);
    expect(movedTo(`sqlite:${file}`)).toEqual(target);
    expect(existsSync(`${file}-wal`)).toBe(false);
  });
});

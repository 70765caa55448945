import { expect, test } from "vitest";
import { messageOf } from "../base/errors/index.ts";
import { ManualClock } from "../test/fakes/manual-clock.ts";
import { Election, MemoryStore, type Store } from "./index.ts";

const key = "lock/work";

function setup() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const log: string[] = [];
  const stores = new Map<string, Store>();
  const stand = (name: string, through: Store = store) =>
    new Election({
      store: through,
      key,
      name,
      clock,
      work: (fenced) => {
        stores.set(name, fenced);
        log.push(`${name} begins`);
        return { close: async () => void log.push(`${name} ends`) };
      },
      onFailure: (error) => log.push(`${name}: ${messageOf(error)}`),
    });
  const put = (name: string) =>
    stores.get(name)?.txn({ success: [{ op: "put", key: "done", value: Buffer.from(name) }] });
  return { clock, store, log, stand, put };
}

/** Wraps a store so that its keep-alives can be cut off. */
function cutOff(store: Store): { store: Store; cut: () => void } {
  let open = true;
  const keepAlive = (lease: string) => (open ? store.keepAlive(lease) : new Promise<void>(() => undefined));
  const { id } = store;
  return {
    cut: () => {
      open = false;
    },
    store: {
      id,
      range: (prefix, options) => store.range(prefix, options),
      txn: (txn) => store.txn(txn),
      replace: (replacement) => store.replace(replacement),
      watch: (prefix, from, signal) => store.watch(prefix, from, signal),
      grantLease: (ttlMs) => store.grantLease(ttlMs),
      keepAlive,
      revokeLease: () => new Promise(() => undefined),
      close: () => store.close(),
    },
  };
}

test("one of three servers works, and the next starts as soon as it ends", async () => {
  const { clock, log, stand, put } = setup();
  const a = stand("a");
  const b = stand("b");
  const c = stand("c");
  await clock.advance(60_000);
  expect(log).toEqual(["a begins"]);
  expect([a.leading, b.leading, c.leading]).toEqual([true, false, false]);
  await put("a");
  await a.close();
  await clock.advance(0);
  expect(log.slice(0, 2)).toEqual(["a begins", "a ends"]);
  expect([b.leading, c.leading].filter(Boolean)).toHaveLength(1);
  await b.close();
  await c.close();
  expect(log).toHaveLength(6);
});

test("a server that cannot renew its lease stops before another starts", async () => {
  const { clock, store, log, stand } = setup();
  const island = cutOff(store);
  stand("a", island.store);
  await clock.advance(1);
  const b = stand("b");
  await clock.advance(5000);
  island.cut();
  for (let second = 0; second < 20; second++) await clock.advance(1000);
  expect(log).toEqual(["a begins", "a ends", "b begins"]);
  await b.close();
});

test("a write of a server that lost the lock without noticing is refused and changes nothing", async () => {
  const { clock, store, log, stand, put } = setup();
  const a = stand("a");
  await clock.advance(1);
  await store.txn({ success: [{ op: "delete", key }] });
  await expect(put("a")).rejects.toMatchObject({ code: "STORE_FENCED" });
  expect((await store.range("done")).items).toEqual([]);
  await clock.advance(0);
  expect(log.slice(0, 3)).toEqual(["a begins", "a ends", "a begins"]);
  await a.close();
});

test("a failed comparison of the work's own transaction does not count as a lost lock", async () => {
  const { clock, store, stand } = setup();
  let seen: unknown;
  const election = new Election({
    store,
    key,
    name: "a",
    clock,
    onFailure: () => undefined,
    work: (fenced) => {
      seen = fenced.txn({
        compare: [{ key: "missing", exists: true }],
        success: [{ op: "put", key: "never", value: Buffer.of() }],
        failure: [{ op: "get", key }],
      });
      return { close: async () => undefined };
    },
  });
  await clock.advance(1);
  expect(await seen).toMatchObject({ succeeded: false, results: [{ op: "get", item: { key } }] });
  expect(election.leading).toBe(true);
  await election.close();
  expect(stand).toBeDefined();
});

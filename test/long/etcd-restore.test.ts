/**
 * Crashes a server at each step of replacing the contents of etcd. No other server sees a partial
 * replacement, and one of them either rolls it back or completes it.
 */

import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { type Clock, systemClock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { replacementWrites } from "../../store/core/replacement.ts";
import { Cluster } from "../../store/etcd/cluster.ts";
import { Keyspace } from "../../store/etcd/keyspace.ts";
import { etcdLimits } from "../../store/etcd/limits.ts";
import { Restorer } from "../../store/etcd/restore/restorer.ts";
import type { EtcdStore } from "../../store/index.ts";
import { put, text, write } from "../contract/store-subject.ts";
import { waitFor } from "../lab/command.ts";
import { EtcdCluster } from "../lab/etcd-cluster.ts";

const count = 350;
const restoreStallMs = 400;
const old = Array.from({ length: count }, (_, at) => put(`k/${at}`, "old"));
const replacement = {
  items: Array.from({ length: count }, (_, at) => ({ key: `k/${at}`, value: Buffer.from("new") })),
  replaces: () => true,
};

let etcd: EtcdCluster;
let tests = 0;
const open: { close(): Promise<void> }[] = [];

beforeAll(async () => {
  etcd = await EtcdCluster.start({ size: 1 });
});
afterAll(() => etcd?.dispose());
afterEach(async () => {
  for (const each of open.splice(0)) await each.close();
});

async function openStore(prefix: string, stallMs = restoreStallMs, clock = systemClock): Promise<EtcdStore> {
  const store = await etcd.open(prefix, { clock, limits: { restoreStallMs: stallMs } });
  open.push(store);
  return store;
}

/** Returns a clock whose stall timers wait for `ended`, so that a slow replacement is not taken for a crashed one. */
function stallingAfter(ended: Promise<void>): Clock {
  return {
    ...systemClock,
    setTimer: (delayMs, callback) => {
      if (delayMs !== restoreStallMs) return systemClock.setTimer(delayMs, callback);
      const timer = ended.then(() => systemClock.setTimer(delayMs, callback));
      return { cancel: () => void timer.then((started) => started.cancel()) };
    },
  };
}

/** Simulates a crash: call number `lives` and all later calls are never made. */
function crashable(prefix: string, lives: number, stallMs = 60_000) {
  const cluster = new Cluster({
    addresses: etcd.addresses,
    storeKey: new Keyspace(prefix).storeKey,
    clock: systemClock,
    limits: etcdLimits,
    pendingMax: 10,
  });
  let left = lives;
  const call: Cluster["call"] = (method, message, options) =>
    left-- > 0
      ? cluster.call(method, message, options)
      : Promise.reject(new FabricError("STORE_CLOSED", "the server died"));
  const restorer = new Restorer({
    cluster: { call },
    space: new Keyspace(prefix),
    clock: systemClock,
    stallMs,
    stepPartsMax: 1,
  });
  open.push({ close: () => cluster.close() });
  return { restorer, died: () => left < 0 };
}

/** Reads the whole store repeatedly and follows its watch. */
class Reader {
  readonly seen = new Set<string>();
  readonly #ending = new AbortController();
  readonly #running: Promise<unknown>;

  constructor(store: EtcdStore, from: number) {
    this.#running = Promise.all([this.#read(store), this.#watch(store, from)]);
  }

  async end(): Promise<void> {
    this.#ending.abort();
    await this.#running;
  }

  async #read(store: EtcdStore): Promise<void> {
    while (!this.#ending.signal.aborted) {
      try {
        this.#note((await store.range("k/")).items.map((item) => text(item) ?? ""));
      } catch (error) {
        if (!isFabricError(error, "STORE_UNAVAILABLE")) throw error;
      }
    }
  }

  async #watch(store: EtcdStore, from: number): Promise<void> {
    const current = new Map(old.map((_, at) => [`k/${at}`, "old"]));
    for await (const { events } of store.watch("k/", from, this.#ending.signal)) {
      for (const event of events)
        if (event.kind === "put") current.set(event.item.key, text(event.item) ?? "");
        else current.delete(event.key);
      this.#note([...current.values()]);
    }
  }

  #note(values: readonly string[]): void {
    expect(values).toHaveLength(count);
    this.seen.add([...new Set(values)].join(" and "));
  }
}

async function filled(stallMs = restoreStallMs, clock = systemClock) {
  const prefix = `restore-${tests++}/`;
  const store = await openStore(prefix, stallMs, clock);
  let revision = 0;
  for (let at = 0; at < count; at += 100) ({ revision } = await write(store, ...old.slice(at, at + 100)));
  return { prefix, store, revision };
}

test("a replacement whose plan takes longer than a stall is not taken over", async () => {
  const stallMs = 3000;
  const { prefix, store } = await filled(stallMs);
  const { restorer } = crashable(prefix, 1000, stallMs);
  await restorer.replace(async () => {
    await systemClock.sleep(2 * stallMs);
    return replacementWrites((await store.range("")).items, replacement);
  });
  expect(new Set((await store.range("k/")).items.map((item) => text(item)))).toEqual(new Set(["new"]));
});

describe("a replacement whose server dies", () => {
  test("at any of its steps is rolled back or finished by another server, and never seen half done", async () => {
    const outcomes = new Set<string>();
    for (let lives = 1; ; lives++) {
      const ended = Promise.withResolvers<void>();
      const { prefix, store, revision } = await filled(restoreStallMs, stallingAfter(ended.promise));
      const reader = new Reader(store, revision + 1);
      const { restorer, died } = crashable(prefix, lives);
      const plan = async () => replacementWrites((await store.range("")).items, replacement);
      const result = await restorer.replace(plan).catch((error: unknown) => error);
      restorer.close();
      ended.resolve();
      if (!died()) {
        expect(result).toEqual(expect.any(Number));
        await reader.end();
        break;
      }
      await waitFor("the store to take writes again", () =>
        write(store, put("after", "1")).catch((error: unknown) => {
          if (isFabricError(error, "STORE_UNAVAILABLE")) return undefined;
          throw error;
        }),
      );
      const values = new Set((await store.range("k/")).items.map((item) => text(item)));
      expect(values.size).toBe(1);
      outcomes.add([...values].join());
      // The crashed server got either the true outcome or an ambiguous one.
      if (isFabricError(result, "STORE_AMBIGUOUS")) expect([...values]).toEqual(["new"]);
      else expect([...values]).toEqual(["old"]);
      await reader.end();
      expect([...reader.seen].filter((each) => each.includes("and"))).toEqual([]);
      const later = await openStore(prefix);
      expect((await later.range("k/")).items).toHaveLength(count);
      await store.close();
    }
    expect([...outcomes].toSorted()).toEqual(["new", "old"]);
  });

  test("writes nothing more if that server resumes after another one took over", async () => {
    const { prefix, store } = await filled();
    const { restorer } = crashable(prefix, 1000);
    const frozen = Promise.withResolvers<void>();
    const begun = Promise.withResolvers<void>();
    const plan = async () => {
      begun.resolve();
      const writes = replacementWrites((await store.range("")).items, replacement);
      await frozen.promise;
      return writes;
    };
    const result = restorer.replace(plan).catch((error: unknown) => error);
    await begun.promise;
    await waitFor("the marker to be removed", () => write(store, put("after", "1")).catch(() => undefined));
    frozen.resolve();
    expect(await result).toMatchObject({ code: "STORE_UNAVAILABLE" });
    expect(new Set((await store.range("k/")).items.map((item) => text(item)))).toEqual(new Set(["old"]));
    restorer.close();
  });

  test("lets no other server write, and a server that starts meanwhile waits", async () => {
    const { prefix, store } = await filled(600_000);
    const { restorer } = crashable(prefix, 1000);
    const holding = Promise.withResolvers<void>();
    const begun = Promise.withResolvers<void>();
    const running = restorer.replace(async () => {
      begun.resolve();
      await holding.promise;
      return replacementWrites((await store.range("")).items, replacement);
    });
    await begun.promise;
    await expect(write(store, put("x", "1"))).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
    await expect(store.replace(replacement)).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
    // Reads see the previous contents.
    expect((await store.range("k/", { limit: 1 })).items.map((item) => text(item))).toEqual(["old"]);
    // The timeout is long enough that the restore never looks abandoned.
    const starting = openStore(prefix, 600_000);
    holding.resolve();
    await running;
    const started = await starting;
    expect((await started.range("k/", { limit: 1 })).items.map((item) => text(item))).toEqual(["new"]);
    await write(store, put("x", "1"));
    restorer.close();
  });
});

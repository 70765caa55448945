/**
 * Tests the Consul store against our own Consul API, under kills, restarts and concurrent writers.
 * Acknowledged writes survive, all watches report the same changes, and a server that falls behind the log
 * catches up from a snapshot.
 */
import { afterEach, beforeEach, expect, test } from "vitest";
import { isFabricError } from "../../base/errors/index.ts";
import { ConsulApi } from "../../store/consul/consul-api.ts";
import { ConsulStore, type ConsulStoreOptions } from "../../store/consul/consul-store.ts";
import { encodeEntry } from "../../store/consul/log-entry.ts";
import { LogKeys } from "../../store/consul/log-keys.ts";
import { Replica } from "../../store/consul/replica.ts";
import { restoreState } from "../../store/core/state.ts";
import { WatchHub } from "../../store/core/watch-hub.ts";
import { consulLimits, defaultStoreLimits, type WatchBatch } from "../../store/index.ts";
import { keys, put, text, write } from "../contract/store-subject.ts";
import { waitFor } from "../lab/command.ts";
import { type ConsulApiServer, consulApiServer } from "../lab/consul-api-server.ts";

let server: ConsulApiServer;
let prefix = "";
let runs = 0;
const stores: ConsulStore[] = [];

beforeEach(async () => {
  server = await consulApiServer();
  prefix = `chaos-${process.pid}-${runs++}/`;
});

afterEach(async () => {
  for (const store of stores.splice(0)) await store.close();
  await server?.client.kv.del({ key: prefix, recurse: true }).catch(() => undefined);
  await server?.dispose();
});

async function open(consulLimits: ConsulStoreOptions["consulLimits"] = {}): Promise<ConsulStore> {
  const store = await ConsulStore.open({ addresses: [server.address], prefix, consulLimits });
  stores.push(store);
  return store;
}

/** Watches the store as the registry does, until the key "end" is written. */
async function follow(store: ConsulStore): Promise<WatchBatch[]> {
  const seen: WatchBatch[] = [];
  for (;;) {
    try {
      for await (const batch of store.watch(
        "",
        (seen.at(-1)?.revision ?? 1) + 1,
        new AbortController().signal,
      )) {
        seen.push(batch);
        if (batch.events.some((event) => event.kind === "put" && event.item.key === "end")) return seen;
      }
    } catch (error) {
      if (!isFabricError(error, "STORE_UNAVAILABLE")) throw error;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }
}

test("three servers that write at once agree on one order, and lose no increment", async () => {
  const servers = [await open(), await open(), await open()];
  const watches = servers.map(follow);
  const increment = async (store: ConsulStore): Promise<void> => {
    for (;;) {
      const [item] = (await store.range("n")).items;
      const { succeeded } = await store.txn({
        compare: [{ key: "n", modRevision: item?.modRevision ?? 0 }],
        success: [put("n", `${Number(text(item) ?? 0) + 1}`)],
      });
      if (succeeded) return;
    }
  };
  await Promise.all(servers.flatMap((store) => Array.from({ length: 5 }, () => increment(store))));
  await write(servers[0] as ConsulStore, put("end", ""));
  const [first, ...others] = await Promise.all(watches);
  expect(first?.length).toBe(16);
  for (const seen of others) expect(seen).toEqual(first);
  expect(text((await (servers[2] as ConsulStore).range("n")).items[0])).toBe("15");
});

test("acknowledged writes survive kills of the API server; ambiguous writes are reported as such", async () => {
  const store = await open();
  const watching = follow(store);
  const acknowledged: string[] = [];
  const unsure = new Set<string>();
  let stop = false;
  const writers = Array.from({ length: 4 }, async (_, writer) => {
    for (let index = 0; !stop; index++) {
      const key = `n/${writer}/${index}`;
      try {
        await write(store, put(key, "1"));
        acknowledged.push(key);
      } catch (error) {
        if (isFabricError(error, "STORE_AMBIGUOUS")) unsure.add(key);
        else if (!isFabricError(error, "STORE_UNAVAILABLE")) throw error;
      }
    }
  });
  for (let round = 0; round < 3; round++) {
    const enough = acknowledged.length + 100;
    await waitFor("writes", () => acknowledged.length >= enough || undefined);
    await server.stop();
    await server.start();
  }
  stop = true;
  await Promise.all(writers);
  await write(store, put("end", ""));
  const there = new Set(await keys(store, "n/"));
  expect(acknowledged.filter((key) => !there.has(key))).toEqual([]);
  expect([...there].filter((key) => !acknowledged.includes(key) && !unsure.has(key))).toEqual([]);
  const watched = (await watching).flatMap(({ events }) =>
    events.map((event) => event.kind === "put" && event.item.key),
  );
  expect(watched.toSorted()).toEqual([...there, "end"].toSorted());
});

test("an agent of Consul that is killed becomes a silent member", async () => {
  const store = await open();
  expect(await store.members(5000)).toEqual([{ address: server.address, state: "answering" }]);
  await server.stop();
  expect(await store.members(5000)).toEqual([{ address: server.address, state: "silent" }]);
});

test("a lease expires once, within 3 s of its deadline, and never within one TTL of a renewal by any server", async () => {
  const servers = [await open(), await open(), await open()] as const;
  const ttlMs = 2000;
  const ends = follow(servers[2]).then((seen) =>
    seen.flatMap(({ events }) => events.filter((event) => event.kind === "delete").map(({ key }) => key)),
  );
  const lives = Array.from({ length: 12 }, async (_, index) => {
    const { id } = await servers[0].grantLease(ttlMs);
    await write(servers[0], put(`l/${index}`, "", id));
    let renewedAtMs = performance.now();
    // Renew through a different server each time, at growing intervals, until the lease has expired.
    for (let renewal = 0; ; renewal++) {
      await new Promise((resolve) => setTimeout(resolve, ttlMs * (0.6 + 0.15 * renewal + 0.01 * index)));
      const sentAtMs = performance.now();
      try {
        await (servers[(renewal + 1) % 3] as ConsulStore).keepAlive(id);
      } catch (error) {
        if (!isFabricError(error, "STORE_LEASE_NOT_FOUND")) throw error;
        return { renewedAtMs, refusedAtMs: performance.now() };
      }
      expect(await keys(servers[0], `l/${index}`)).toContain(`l/${index}`);
      renewedAtMs = sentAtMs;
    }
  });
  for (const { renewedAtMs, refusedAtMs } of await Promise.all(lives))
    expect(refusedAtMs - renewedAtMs).toBeGreaterThan(ttlMs);
  await waitFor(
    "all leases to end",
    async () => (await keys(servers[1], "l/")).length === 0 || undefined,
    ttlMs + 3000,
  );
  await write(servers[0], put("end", ""));
  expect((await ends).toSorted()).toEqual(Array.from({ length: 12 }, (_, index) => `l/${index}`).toSorted());
});

test("an entry with a trimmed index is refused, and the lagging server loads the snapshot", async () => {
  const store = await open({ snapshotEntries: 20 });
  const limits = { ...consulLimits, snapshotEntries: 1e9 };
  const api = new ConsulApi({ addresses: [server.address] }, limits);
  const logKeys = new LogKeys(prefix);
  const current = { seq: 0, state: restoreState(1, [], []) };
  let jumps = 0;
  const hub = new WatchHub(defaultStoreLimits, 1, true);
  const onJump = () => void jumps++;
  const ignore = () => undefined;
  const recordIndex = (await api.together([logKeys.store])).get(logKeys.store)?.index;
  const lagging = new Replica(
    {
      api,
      keys: logKeys,
      identity: { id: "", recordIndex },
      hub,
      onEntry: ignore,
      onJump,
      onRolledBack: ignore,
    },
    current,
  );
  // The second snapshot trims the entries that the first one covers.
  for (
    let index = 0;
    index % 10 > 0 || (await api.get(logKeys.entry(1))) !== undefined || index === 0;
    index++
  )
    await write(store, put(`k/${index % 10}`, `${index}`));
  expect(await api.createGuarded(logKeys.entry(1), encodeEntry("late", []), lagging.guards)).toBeUndefined();
  await lagging.catchUp();
  expect(jumps).toBe(1);
  expect(lagging.current.state.items.prefix("")).toEqual((await store.range("")).items);
  const missed = hub.watch("", 2, new AbortController().signal)[Symbol.asyncIterator]().next();
  await expect(missed).rejects.toMatchObject({ code: "STORE_COMPACTED" });
  api.close();
});

test("a new server starts from the snapshot and the entries after it", async () => {
  const store = await open({ snapshotEntries: 10 });
  const lease = await store.grantLease(600_000);
  for (let index = 0; index < 35; index++) await write(store, put(`k/${index}`, `${index} – ü`, lease.id));
  await waitFor("a snapshot", () =>
    server.client.kv.get(`${prefix}snapshot/head`).then((row) => row ?? undefined),
  );
  const other = await open();
  expect(await other.range("")).toEqual(await store.range(""));
  expect(other.id).toBe(store.id);
  await other.revokeLease(lease.id);
  expect(await keys(store)).toEqual([]);
});

test.each([
  ["another program's keys", "stranger", "1", "STORE_CORRUPT"],
  ["a damaged record", "store", "{", "STORE_CORRUPT"],
  ["a record of a newer version", "store", '{"format":99}', "STORE_SCHEMA_NEWER"],
])("does not open over %s", async (_, key, value, code) => {
  await server.client.kv.set(`${prefix}${key}`, value);
  await expect(open()).rejects.toMatchObject({ code });
});

test("reports a damaged log instead of skipping entries", async () => {
  const store = await open();
  await server.client.kv.set(`${prefix}log/${"1".padStart(16, "0")}`, "garbage");
  await expect(store.range("")).rejects.toMatchObject({ code: "STORE_CORRUPT" });
});

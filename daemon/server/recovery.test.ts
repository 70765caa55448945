import { expect, onTestFinished, test, vi } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { parseJson } from "../../base/text/index.ts";
import { encodeInventory, Recovery } from "../../ipam/index.ts";
import { publicAddressPrefix } from "../../registry/index.ts";
import { MemoryStore, putRecord, type Store } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { recoveryBackend, watchRecovery } from "./recovery.ts";

test("watchRecovery() notices the start and the end of a recovery although its first read fails", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const txn = vi.fn<Store["txn"]>((request) => store.txn(request));
  const flaky = { txn, range: store.range.bind(store), watch: store.watch.bind(store) } as unknown as Store;
  const endSessions = vi.fn();
  const watch = await watchRecovery(flaky, clock, { endSessions });
  onTestFinished(() => watch.close());
  const recovery = new Recovery(store, clock);
  const afterOneFailure = async (change: () => Promise<void>) => {
    txn.mockRejectedValueOnce(new FabricError("STORE_UNAVAILABLE", "read: no leader"));
    await change();
    await clock.advance(5000);
    return watch.component()?.state;
  };
  expect(await afterOneFailure(() => recovery.begin())).toBe("degraded");
  expect(endSessions).toHaveBeenCalled();
  expect(await afterOneFailure(() => recovery.cancel())).toBeUndefined();
});

test("recoveryBackend() gives the nodes 30 s from the start of the server or of the recovery, whichever is later", async () => {
  const clock = new ManualClock();
  const recovery = new Recovery(new MemoryStore({ clock }), clock);
  await recovery.begin();
  await clock.advance(600_000);
  const backend = recoveryBackend(
    async () => recovery,
    { upsertNode: vi.fn(), setLive: vi.fn() },
    new MemoryStore({ clock }),
    clock,
  );
  const waitAfter = async (ms: number) => {
    await clock.advance(ms);
    return (await backend.status()).waitMs;
  };
  expect(await waitAfter(8000)).toBe(22_000);
  expect(await waitAfter(22_000)).toBeUndefined();
  await recovery.cancel();
  await recovery.begin();
  expect(await waitAfter(1000)).toBe(29_000);
});

test("recoveryBackend() names a fix that works for a node whose lease the catalog has replaced", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const recovery = new Recovery(store, clock);
  await recovery.begin();
  const lease = { node: "n1", epoch: 1, reclaimAfterMs: 1, storeId: store.id, hasLeft: false };
  const inventory = JSON.stringify({ ...lease, blocks: [], statics: [], networks: [], peers: [] });
  await recovery.restate("n1", inventory, { name: "n1" });
  const upsertNode = () => Promise.reject(new FabricError("REGISTRY_STALE_EPOCH", "write: a later epoch"));
  const backend = recoveryBackend(async () => recovery, { upsertNode, setLive: vi.fn() }, store, clock);
  await expect(backend.finish([])).rejects.toThrow(/--gone n1$/);
  await backend.finish(["n1"]);
});

test("a report from before the server's start counts as missing, until the node repeats it at any server", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const other = new Recovery(store, clock);
  await other.begin();
  const lease = { node: "n1", epoch: 5e12, reclaimAfterMs: 1, storeId: store.id, hasLeft: false };
  const inventory = JSON.stringify({ ...lease, blocks: [], statics: [], networks: [], peers: [] });
  await other.restate("n1", inventory, { name: "n1" });
  const restarted = new Recovery(store, clock, (await store.range("")).revision);
  expect(await restarted.status()).toMatchObject({
    reported: [],
    rebuilt: { missing: ["n1"], offset: 6e12 },
  });
  await expect(restarted.finish([], vi.fn())).rejects.toThrow(/not reported yet \(n1\)/);
  await expect(restarted.cancel()).rejects.toThrow(/--gone n1/);
  expect((await other.status()).rebuilt?.missing).toEqual([]);
  await other.restate("n1", inventory, { name: "n1" });
  expect((await restarted.finish([], vi.fn())).reported).toHaveLength(1);
});

test("a recovery takes the public addresses from the latest copy on a node of the operator", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const keyOf = (last: number) => `${publicAddressPrefix}192.0.2.${last}`;
  await store.txn({ success: [putRecord(keyOf(2), { owner: "service/shop-web" })] });
  const recovery = new Recovery(store, clock);
  await recovery.begin();
  const report = (node: string, revision: number, records: unknown[], tenant?: string) => {
    const lease = { node, epoch: 1, reclaimAfterMs: 1, storeId: store.id, hasLeft: false };
    const publicAddresses = { revision, records };
    const inventory = { ...lease, blocks: [], statics: [], networks: [], peers: [], publicAddresses };
    return recovery.restate(node, encodeInventory(inventory), { name: node }, { tenant });
  };
  const held = { owner: "service/lab-old", releasedAtMs: 5, tenant: "lab/1" };
  await report("behind", 5, [[keyOf(1), { owner: "service/earlier" }]]);
  await report("gone", 98, [[keyOf(1), { owner: "service/gone" }]]);
  await report("of-lab", 99, [[keyOf(1), { owner: "service/lab-web" }]], "lab");
  await report("latest", 7, [
    [keyOf(1), { owner: "service/shop-web" }],
    [keyOf(3), held],
    [keyOf(4), "damaged"],
    ["kv/other", held],
  ]);
  const writer = { upsertNode: vi.fn(), setLive: vi.fn() };
  await recoveryBackend(async () => recovery, writer, store, clock).finish(["gone"]);
  const { items } = await store.range("");
  const others = items.filter(({ key }) => !key.startsWith("ipam/"));
  expect(others.map(({ key, value }) => [key, parseJson(value)])).toEqual([
    [keyOf(1), { owner: "service/shop-web" }],
    [keyOf(2), { owner: "service/shop-web", releasedAtMs: clock.wallMs() }],
    [keyOf(3), held],
  ]);
});

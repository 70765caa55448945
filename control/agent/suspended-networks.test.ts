import { expect, test } from "vitest";
import { tenantLabel } from "../../base/tenancy/index.ts";
import { defineNetwork, ipamKeys } from "../../ipam/index.ts";
import { MemoryStore, putRecord } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { storeViewCache } from "./view-cache.ts";

const key = ipamKeys.network("physics");
const policyKey = "network-policies/physics/ suspended";
const labels = { [tenantLabel]: "physics" };
const network = defineNetwork({ name: "physics", labels, pools: [{ cidr: "10.1.0.0/16" }] }, 7);
const original = JSON.stringify(network);
const stamp = { storeId: "s", revision: 1, savedWallMs: 1 };

async function cacheSuspendedBy(suspendedBy: "cache" | "server") {
  const store = new MemoryStore({ clock: new ManualClock() });
  const suspended = { ...network, policy: "internal", deleting: true, suspendedBy, original };
  await store.txn({
    success: [
      putRecord(`views/fabric/items/${key}`, suspended),
      putRecord(`views/fabric/items/${policyKey}`, { spec: { podSelector: {} } }),
      putRecord("views/fabric/meta", stamp),
    ],
  });
  const cache = storeViewCache(store);
  return { cache, items: async () => [...((await cache.load("fabric"))?.items ?? [])] };
}

test("load() returns the real record of a network that the cache has suspended", async () => {
  const { items } = await cacheSuspendedBy("cache");
  expect(await items()).toEqual([[key, original]]);
});

test("the closing policy does not come back after the network has changed", async () => {
  const { cache, items } = await cacheSuspendedBy("cache");
  const changed = JSON.stringify({ ...network, separate: true });
  await cache.save("fabric", { puts: new Map([[key, changed]]), deletes: [] }, stamp);
  expect(await items()).toEqual([[key, changed]]);
});

test("the closing policy ends with the network", async () => {
  const { cache, items } = await cacheSuspendedBy("cache");
  await cache.save("fabric", { puts: new Map(), deletes: [key] }, stamp);
  expect(await items()).toEqual([]);
});

test("a server's suspension lasts until a server sends the network", async () => {
  const { cache, items } = await cacheSuspendedBy("server");
  expect(await items()).toEqual([
    [key, expect.stringContaining('"deleting":true')],
    [policyKey, expect.any(String)],
  ]);
  await cache.save("fabric", { puts: new Map([[key, original]]), deletes: [policyKey] }, stamp);
  expect(await items()).toEqual([[key, original]]);
});

import { expect, test } from "vitest";
import { tenantLabel } from "../../base/tenancy/index.ts";
import { defineNetwork, encodeInventory, ipamKeys } from "../../ipam/index.ts";
import { readInventory } from "../../ipam/recovery/inventory.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { storeViewCache } from "../agent/view-cache.ts";
import { suspendNetworks } from "./suspended-networks.ts";

const key = ipamKeys.network("physics");
const define = (labels = {}) =>
  defineNetwork({ name: "physics", labels, pools: [{ cidr: "10.1.0.0/16" }] }, 7);
const network = define({ [tenantLabel]: "physics" });
const putOf = (record: object) => ({ puts: new Map([[key, JSON.stringify(record)]]), deletes: [] });
const stamp = { storeId: "s", revision: 1, savedWallMs: 1 };

function openCache() {
  const store = new MemoryStore({ clock: new ManualClock() });
  const stored = async () =>
    (await store.range("views/fabric/items/")).items.map(({ value }) =>
      JSON.parse(Buffer.from(value).toString()),
    );
  return { cache: storeViewCache(store), stored };
}

test("the cache holds a tenant's network as suspended, and this release reads the real one", async () => {
  const { cache, stored } = openCache();
  await cache.save("fabric", putOf(network), stamp);
  expect(await stored()).toMatchObject([
    { name: "physics", policy: "internal", deleting: true, createdAtMs: 7 },
    { metadata: { namespace: "physics" }, spec: { podSelector: {}, policyTypes: ["Ingress", "Egress"] } },
  ]);
  expect((await cache.load("fabric"))?.items).toEqual(putOf(network).puts);
});

test("the closing policy ends with the network, also if the operator's replaces it", async () => {
  const { cache, stored } = openCache();
  await cache.save("fabric", putOf(network), stamp);
  await cache.save("fabric", putOf(define()), stamp);
  expect(await stored()).toEqual([define()]);
  await cache.save("fabric", putOf(network), stamp);
  await cache.save("fabric", { puts: new Map(), deletes: [key] }, stamp);
  expect(await stored()).toEqual([]);
});

test("a server's suspension outlasts the upgrade of the node, until a server sends the network", async () => {
  const { cache } = openCache();
  const sent = suspendNetworks(putOf(network), "server");
  await cache.save("fabric", sent, stamp);
  expect((await cache.load("fabric"))?.items).toEqual(sent.puts);
  await cache.save("fabric", { ...putOf(network), deletes: [...sent.puts.keys()].slice(1) }, stamp);
  expect((await cache.load("fabric"))?.items).toEqual(putOf(network).puts);
});

test("a recovery gets the real network from the report of an earlier node", () => {
  const suspended = JSON.parse(suspendNetworks(putOf(network), "server").puts.get(key) ?? "");
  const lease = { node: "h2", storeId: "s", epoch: 1, reclaimAfterMs: 1, hasLeft: false };
  const report = encodeInventory({ ...lease, blocks: [], statics: [], peers: [], networks: [suspended] });
  expect(readInventory("h2", report).networks).toEqual([network]);
});

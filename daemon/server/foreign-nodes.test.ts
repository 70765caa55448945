import { expect, test, vi } from "vitest";
import { isGathering, PoolAuthority } from "../../ipam/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { ForeignNodes } from "./foreign-nodes.ts";

async function server({ isShared = false } = {}) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const authority = new PoolAuthority(store, clock);
  const onOutgrown = vi.fn();
  const foreign = new ForeignNodes(clock, { id: store.id, isShared: () => isShared, onOutgrown });
  const pools = foreign.watching({ joinNode: authority.joinNode.bind(authority) });
  const { epoch } = await pools.joinNode("n1");
  const joinFromEtcd = ({ renewal = 0, isOfTenant = false, storeId = store.id } = {}) =>
    pools.joinNode("n1", epoch, storeId, {
      renewal,
      isOfTenant,
      isStoreShared: true,
      unconfirmed: Promise.resolve([]),
    });
  return { store, foreign, pools, onOutgrown, joinFromEtcd };
}

const replaced = { code: "STORE_REPLACED" };

test("a server with a copy from before the move to etcd refuses all nodes, and begins no recovery", async () => {
  const { store, foreign, pools, onOutgrown, joinFromEtcd } = await server();
  await expect(joinFromEtcd({ renewal: 99 })).rejects.toMatchObject(replaced);
  await expect(pools.joinNode("n2")).rejects.toMatchObject(replaced);
  expect(await isGathering(store)).toBe(false);
  expect(onOutgrown).toHaveBeenCalledOnce();
  expect(JSON.stringify(foreign.component())).toContain("etcd-replaced");
  expect(foreign.isOutdated).toBe(true);
});

test("a server whose store has moved admits a node that knows it", async () => {
  await expect((await server({ isShared: true })).joinFromEtcd()).resolves.toMatchObject({ node: "n1" });
});

test.each([
  ["a tenant's machine", { isOfTenant: true }],
  ["a node of another store", { storeId: "other" }],
])("%s that claims a move stops no other node", async (_, more) => {
  const { pools, onOutgrown, joinFromEtcd } = await server();
  await expect(joinFromEtcd(more)).rejects.toThrow();
  await pools.joinNode("n2");
  expect(onOutgrown).not.toHaveBeenCalled();
});

test("a tenant's machine that knows of the move is named, but does not make the server outdated", async () => {
  const { foreign, joinFromEtcd } = await server();
  for (const _ of [1, 2]) await expect(joinFromEtcd({ isOfTenant: true })).rejects.toMatchObject(replaced);
  expect(foreign.component()?.problems).toMatchObject([{ code: "tenant-nodes-newer" }]);
  expect(foreign.isOutdated).toBe(false);
});

/**
 * A node that reconnects while an operator frees its blocks: the blocks and the node lease are released together, or not at
 * all.
 */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import { liveKey } from "../../../registry/index.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { pauselessClock } from "../../../test/fakes/pauseless-clock.ts";
import type { PoolService } from "../calls/pool-service.ts";

let fabric: TestFabric;
beforeEach(async () => {
  fabric = new TestFabric(pauselessClock, { liveKeyOf: liveKey });
  await fabric.createNetwork();
});
afterEach(() => fabric.close());

const pool = parseCidr("10.1.0.0/24");
const alive = expect.objectContaining({ code: "IPAM_NODE_ALIVE" });

test("a connected node keeps its blocks", async () => {
  const server = await fabric.server({ limits: { liveTtlMs: 1000 } });
  const { client } = fabric.agent([server.address], { node: fabric.identity("n1") });
  await vi.waitFor(() => expect(client.state.connected).toBe(true));
  await expect(fabric.pools.forgetNode("n1", { force: true })).rejects.toEqual(alive);
  await client.close();
  const freed = async () => expect(await fabric.pools.forgetNode("n1", { force: true })).toBe(true);
  await vi.waitFor(freed);
});

test("a node whose blocks are freed after its node lease was renewed is not welcomed under it", async () => {
  const { pools } = fabric;
  const { epoch } = await pools.joinNode("n1");
  await pools.claimBlock("n1", epoch, { network: "web", pool });
  const racing = Object.create(pools) as PoolService;
  racing.joinNode = async (node, previousEpoch) => {
    const nodeLease = await pools.joinNode(node, previousEpoch);
    if (nodeLease.epoch !== epoch) return nodeLease;
    await pools.forgetNode("n1", { force: true });
    return nodeLease;
  };
  for (const name of ["renewNode", "confirmNodeLease", "unconfirmed"] as const)
    racing[name] = pools[name].bind(pools) as never;
  const server = await fabric.server({ pools: racing });
  const welcomed: number[] = [];
  const { client, events } = fabric.agent([server.address], {
    node: fabric.identity("n1"),
    knownNodeLease: () => ({ storeId: fabric.store.id, epoch }),
    onJoined: async (welcome) => void welcomed.push(welcome.epoch),
  });
  await vi.waitFor(() => expect(client.state.connected).toBe(true));
  expect(welcomed).not.toContain(epoch);
  expect(events).toContainEqual(
    expect.objectContaining({
      kind: "refused",
      error: expect.objectContaining({ code: "IPAM_STALE_EPOCH" }),
    }),
  );
});

/** Two nodes that have got the same block from one store, before and after its restore. */
import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { tenantLabel } from "../../base/tenancy/index.ts";
import { nodeOwnerId } from "../plan/claims.ts";
import { defineNetwork } from "../plan/network.ts";
import type { NodeInventory } from "./inventory.ts";
import { rebuild } from "./rebuild.ts";

const pool = parseCidr("10.9.0.0/24");
const cidr = parseCidr("10.9.0.16/28");
const labels = { [tenantLabel]: "web" };
const web = defineNetwork({ name: "web", pools: [{ cidr: pool, blockPrefix: 28 }], labels }, 1);
const stored = { networks: [web], nodeLeases: [], retired: [], blocks: [], statics: [] };

/** `used` maps the last number of each address to the time at which its container got it. */
function holding(
  node: string,
  used: Record<number, number>,
  more: Partial<NodeInventory> = {},
): NodeInventory {
  const networkCreatedAtMs = web.createdAtMs;
  return {
    node,
    epoch: 1,
    reclaimAfterMs: 1,
    storeId: "s",
    hasLeft: false,
    statics: [],
    networks: [],
    peers: [],
    blocks: [{ network: "web", networkCreatedAtMs, pool, cidr, node, epoch: 1, serial: 2, reserved: [] }],
    used: Object.entries(used).map(([last, allocatedAtMs]) => ({
      network: "web",
      ip: parseIp(`10.9.0.${last}`),
      owner: { containerId: `${node}-${last}`, ifname: "eth0" },
      allocatedAtMs,
    })),
    ...more,
  };
}

const rebuilt = (...inventories: readonly NodeInventory[]) => rebuild(stored, inventories, new Set());

test("an unused block gives way, and the conflict lasts until its node reports that", () => {
  const user = holding("b", { 17: 1 });
  const { concessions, conflicts } = rebuilt(holding("a", {}), user);
  expect([concessions, conflicts.length]).toEqual([[{ node: "a", prefixes: [cidr], taken: [] }], 1]);
  expect(rebuilt(holding("a", {}, { blocks: [] }), user).conflicts).toEqual([]);
});

test("in a block that both use, only the earlier of two containers with the same address loses it", () => {
  expect(rebuilt(holding("a", { 17: 1, 18: 1 }), holding("b", { 17: 2, 19: 2 })).concessions).toMatchObject([
    { node: "a", prefixes: [cidr], taken: [{ ip: "10.9.0.17" }] },
    { node: "b", prefixes: [cidr], taken: [] },
  ]);
  const { plan, conflicts } = rebuilt(
    holding("a", { 18: 1 }, { blocks: [] }),
    holding("b", { 17: 2, 19: 2 }, { blocks: [] }),
  );
  expect([conflicts, plan.blocks]).toEqual([[], []]);
  expect(plan.statics.map(({ node, ip }) => `${node} ${ip}`)).toEqual([
    "a 10.9.0.18",
    "b 10.9.0.17",
    "b 10.9.0.19",
  ]);
});

test("exactly one container loses an address that both got at the same time", () => {
  const { concessions } = rebuilt(holding("a", { 17: 1 }), holding("b", { 17: 1 }));
  expect(concessions.flatMap(({ taken }) => taken)).toHaveLength(1);
});

test.each([1, 2, 3])("a node's own address from time %i gives way to a container from time 2", (atMs) => {
  const owner = { containerId: nodeOwnerId, ifname: "heddle0" };
  const used = [{ network: "web", ip: parseIp("10.9.0.17"), owner, allocatedAtMs: atMs }];
  expect(rebuilt(holding("a", { 17: 2 }), holding("b", {}, { used })).concessions).toMatchObject([
    { node: "a", taken: [] },
    { node: "b", taken: [{ owner }] },
  ]);
});

test.each([
  ["a tenant's machine", { tenant: "web" }],
  ["a node of another store", { storeId: "other" }],
])("the report of %s takes nothing from a container", (_, more) => {
  const { concessions, conflicts } = rebuilt(holding("a", { 17: 1 }), holding("b", { 17: 2 }, more));
  expect([concessions, conflicts.length]).toEqual([[], 1]);
});

test("a node whose lease has expired gets it back, with its block unless another node has that", () => {
  const expired = holding("a", { 17: 9 }, { hasLeft: true });
  expect(rebuilt(expired).plan).toMatchObject({ nodeLeases: [{ node: "a" }], blocks: [{ node: "a" }] });
  expect(rebuilt(expired, holding("b", { 17: 1 }))).toMatchObject({
    conflicts: [],
    plan: { blocks: [{ node: "b" }] },
  });
});

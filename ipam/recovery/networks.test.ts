/** Networks that were removed, created again or extended after the copy of the store was made. */
import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { tenantLabel } from "../../base/tenancy/index.ts";
import { defineNetwork, type NetworkRecord } from "../plan/network.ts";
import { encodeInventory, type NodeInventory, readInventory } from "./inventory.ts";
import { type Plan, rebuild } from "./rebuild.ts";

const pool = parseCidr("10.9.0.0/24");
const cidr = parseCidr("10.9.0.16/28");
const networkOf = (name: string, createdAtMs: number, range: string = pool, labels = {}) =>
  defineNetwork({ name, pools: [{ cidr: range }], labels }, createdAtMs);
const old = networkOf("old", 5);
const next = networkOf("next", 9);
const physics = networkOf("physics", 2, "10.7.0.0/24", { [tenantLabel]: "physics" });

/** A node that knows the network, and has a block of it. `used` has the last number of each container's address. */
function holding(
  node: string,
  network: NetworkRecord,
  used: readonly number[],
  more: Partial<NodeInventory> = {},
): NodeInventory {
  const { name, createdAtMs } = network;
  return {
    node,
    epoch: 1,
    reclaimAfterMs: 1,
    storeId: "s",
    hasLeft: false,
    statics: [],
    networks: [network],
    peers: [],
    blocks: [
      { network: name, networkCreatedAtMs: createdAtMs, pool, cidr, node, epoch: 1, serial: 2, reserved: [] },
    ],
    used: used.map((last) => ({
      network: name,
      ip: parseIp(`10.9.0.${last}`),
      owner: { containerId: `${node}-${last}`, ifname: "eth0" },
      allocatedAtMs: createdAtMs,
    })),
    ...more,
  };
}

function rebuilt(stored: Partial<Plan>, inventories: readonly NodeInventory[], gone: readonly string[] = []) {
  const empty = { networks: [old], nodeLeases: [], retired: [], blocks: [], statics: [] };
  return rebuild({ ...empty, ...stored }, inventories, new Set(gone));
}

test.each([[[17]], [[]]])("a network replaces the removed one whose pool it has (containers: %j)", (used) => {
  const retired = [{ node: "lost", epoch: 1, renewal: 1, reclaimAfterMs: 1 }];
  const blocks = holding("lost", old, []).blocks.map((each) => ({
    ...each,
    cidr: parseCidr("10.9.0.32/28"),
  }));
  expect(rebuilt({ retired, blocks }, [holding("a", next, used)])).toMatchObject({
    conflicts: [],
    plan: { networks: [next], blocks: [{ node: "a" }] },
  });
});

test("a node that was restored with the servers gives up its empty block of the removed network", () => {
  expect(rebuilt({}, [holding("own", old, []), holding("a", next, [])])).toMatchObject({
    conflicts: [],
    concessions: [{ node: "own", prefixes: [cidr], taken: [] }],
    plan: { networks: [next], blocks: [{ node: "a" }] },
  });
});

test("an earlier network that has got the pool of a removed one replaces it too", () => {
  const first = networkOf("first", 1, "10.8.0.0/24");
  const extended = {
    ...first,
    pools: [...first.pools, ...old.pools],
    generation: (first.generation ?? 0) + 1,
  };
  const { plan } = rebuilt({ networks: [first, old] }, [holding("own", old, []), holding("a", extended, [])]);
  expect(plan.networks).toEqual([extended]);
});

test("a network with containers stays, although the old store has given its pool to a later one", () => {
  const { plan } = rebuilt({ networks: [next] }, [holding("own", next, []), holding("a", old, [17])]);
  expect(plan.networks).toEqual([old]);
});

test.each([
  ["another network has its pool", next, {}],
  ["another network has its pool, and its lease has expired", next, { hasLeft: true, networks: [] }],
  ["its name has another pool", networkOf("old", 9, "10.8.0.0/24"), {}],
])("containers of a removed network are a conflict that both fixes end, if %s", (_, later, more) => {
  const other = holding("a", later, later === next ? [17] : []);
  const own = (used: readonly number[]) => [holding("own", old, used, more), other];
  expect(rebuilt({}, own([17, 18])).conflicts).toMatchObject([{ about: "old", nodes: ["own"] }]);
  for (const fixed of [rebuilt({}, own([])), rebuilt({}, own([17]), ["own"])])
    expect(fixed).toMatchObject({ conflicts: [], plan: { networks: [later] } });
});

test("containers of a network whose forced removal their node has seen are no conflict", () => {
  for (const networks of [[], [networkOf("old", 9, "10.8.0.0/24")]])
    expect(rebuilt({ networks }, [holding("a", old, [17], { networks })]).conflicts).toEqual([]);
});

test("a node that reports no addresses counts as using all its blocks", () => {
  const { used: _, ...earlier } = holding("own", old, []);
  expect(rebuilt({}, [earlier, holding("a", next, [17])]).conflicts).toMatchObject([{ nodes: ["own"] }]);
});

test("the containers of a network that was created again with its pool keep their addresses from other nodes", () => {
  const again = networkOf("old", 9);
  const own = holding("own", old, [17, 18]);
  expect(rebuilt({}, [own, holding("a", again, [], { blocks: [] })]).plan.statics).toHaveLength(2);
  const { concessions } = rebuilt({}, [own, holding("a", again, [17])]);
  expect(concessions.flatMap(({ node, taken }) => taken.map(({ ip }) => [node, ip]))).toEqual([
    ["own", "10.9.0.17"],
  ]);
});

const ofPhysics = { tenant: "physics" };

test.each([
  ["a later network in another one's pool", networkOf("physics-x", 9, pool, physics.labels)],
  ["another network as its own", { ...old, labels: physics.labels ?? {}, generation: 2_000_000 }],
  ["a further pool of its own network", { ...physics, pools: old.pools, generation: 2_000_000 }],
  ["a block of another network", old],
  ["a block outside the pool of its network", physics],
])("a tenant's machine gains nothing by reporting %s", (_, network) => {
  const honest = holding("a", old, []);
  const lie = holding("p1", network, [17], ofPhysics);
  const blocks = lie.blocks.map((block) => ({ ...block, pool: network.pools[0]?.cidr ?? pool }));
  const inventories = [honest, { ...lie, blocks }];
  const stored = { networks: [old, physics] };
  const { plan, concessions, conflicts } = rebuilt(stored, inventories);
  expect(plan).toMatchObject({ ...stored, blocks: honest.blocks, statics: [] });
  expect(concessions.filter(({ node }) => node !== "p1")).toEqual([]);
  expect(conflicts.flatMap(({ nodes }) => nodes)).not.toContain("a");
  expect(rebuilt(stored, inventories, ["p1"]).conflicts).toEqual([]);
});

test("a tenant of the copy is superseded if the nodes know only later networks of that name", () => {
  const successor = networkOf("physics", 9, pool, physics.labels);
  const batch = networkOf("physics-batch", 3, "10.6.0.0/24", physics.labels);
  const stored = { networks: [physics, batch] };
  expect(rebuilt(stored, [holding("a", successor, [17])]).superseded).toEqual(["physics"]);
  expect(
    rebuilt(stored, [holding("a", successor, [17], { networks: [successor, batch] })]).superseded,
  ).toEqual([]);
  expect(rebuilt(stored, [holding("a", next, [17])]).superseded).toEqual([]);
  expect(rebuilt(stored, [holding("p1", successor, [17], ofPhysics)]).superseded).toEqual([]);
});

test("a tenant's new network returns from an ordinary node, and is a conflict if none knows it", () => {
  const network = networkOf("physics", 9, pool, physics.labels);
  const machine = holding("p1", network, [17], ofPhysics);
  expect(rebuilt({}, [machine, holding("a", network, [], { blocks: [] })])).toMatchObject({
    conflicts: [],
    plan: { networks: [network], blocks: [{ node: "p1" }] },
  });
  expect(rebuilt({}, [machine]).conflicts).toMatchObject([{ nodes: ["p1"] }]);
});

test("a tenant's machine can neither use up the epochs nor name missing nodes once it is gone", () => {
  const lies = [holding("p1", physics, [], { ...ofPhysics, epoch: 2 ** 51 })];
  expect(rebuilt({}, lies)).toMatchObject({ missing: ["p1"], offset: rebuilt({}, []).offset });
  const names = [holding("p1", physics, [], { ...ofPhysics, peers: ["x"] })];
  expect(rebuilt({}, names, ["p1"]).missing).toEqual([]);
});

test("a report with a malformed prefix is refused, because it would fail every status", () => {
  const text = encodeInventory(holding("p1", old, []));
  for (const prefix of [cidr, pool])
    expect(() => readInventory("p1", text.replace(prefix, "x"))).toThrow("the report is damaged");
});

test("a node whose lease has expired adds the networks of its containers, and replaces none", () => {
  const expired = (used: readonly number[], more = {}) => [
    holding("a", next, used, { hasLeft: true, ...more }),
  ];
  expect(rebuilt({ networks: [] }, expired([17]))).toMatchObject({
    conflicts: [],
    plan: { networks: [next], blocks: [{ node: "a" }] },
  });
  expect(rebuilt({ networks: [] }, expired([])).plan.networks).toEqual([]);
  expect(rebuilt({ networks: [] }, expired([17], { tenant: "physics" })).plan.networks).toEqual([]);
  expect(rebuilt({}, expired([17]))).toMatchObject({
    conflicts: [{ nodes: ["a"] }],
    plan: { networks: [old] },
  });
});

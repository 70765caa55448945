import { expect, onTestFinished, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { wordsOf } from "../../../base/problems/index.ts";
import type { Address, Flow } from "../../../kernel/index.ts";
import type { FabricNetwork } from "../../../overlay/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import type { ConnectionKind, KindSources } from "./connection-kinds.ts";
import { conntrackFinding } from "./problems.ts";
import { TableGuard } from "./table-guard.ts";

const networks = (
  [["a"], ["b"], ["c"], ["t1", "t"], ["t2", "t"], ["t3", "t"]] as [name: string, tenant?: string][]
).map(
  ([name, tenant], i): FabricNetwork => ({
    name,
    pools: [parseCidr(`10.${i}.0.0/16`), parseCidr(`fd00:${i}::/64`)],
    backend: "auto",
    masquerade: true,
    policy: "isolated",
    ...(tenant && { tenant }),
  }),
);
const outside = "198.51.100.1";
const host = "10.2.0.9";
const otherNode = "192.0.2.2";
const blocks = ["10.0.0.0/26", "10.1.0.0/26", "fd00:1::/122", "10.2.0.0/26"].map(parseCidr);
const applied = {
  networks,
  self: { blocks },
  remotes: [{ underlay: [otherNode] }],
} as unknown as KindSources;
/** The client and the server of each kind of connection. */
const ends = {
  a: ["10.0.0.1", outside],
  b: ["fd00:1::1", "2001:db8::1"],
  c: ["10.2.0.1", outside],
  t1: ["10.3.0.1", outside],
  t2: ["10.4.0.1", outside],
  t3: ["10.5.0.1", outside],
  host: [host, "10.0.0.1"],
  aToB: ["10.0.0.1", "10.1.0.1"],
  toB: [outside, "10.1.0.1"],
  plainB: ["10.1.0.1", outside],
  nodeInFabric: ["10.0.7.64", "10.3.0.1"],
  nodeInUnderlay: [otherNode, "10.1.0.1"],
  remoteT1: ["10.3.7.1", "10.1.0.1"],
  evictable: ["10.0.0.1", outside],
} as const;
type Kind = keyof typeof ends;
/** Percentages of the table. */
type Use = Partial<Record<Kind, number>>;

function flowOf(kind: Kind): Flow {
  const [client, server] = ends[kind];
  const tuple = (from: string, to: string) => ({
    source: parseIp(from),
    destination: parseIp(to),
    sourcePort: 1,
    destinationPort: 1,
  });
  const [original, reply] = [client, server].map((from) => tuple(from, from === client ? server : client));
  return { protocol: "tcp", original, reply, isReplied: true, isAssured: kind !== "evictable" } as Flow;
}

async function guarded(start: Use, inherits = false) {
  const clock = new ManualClock();
  const node = { use: start, max: 100_000, refused: [] as string[], samples: 0, readings: 0, expired: 0 };
  const percent = () => Object.values(node.use).reduce((sum, each) => sum + each, 0);
  const guard = new TableGuard({
    kernel: {
      addresses: async () => [{ ip: parseIp(host) } as Address],
      async deleteFlows() {
        node.expired = 0;
        return 0;
      },
      async sampleFlows() {
        node.samples++;
        return Object.entries(node.use).flatMap(([kind, share]) =>
          Array(Math.round(share * 10)).fill(flowOf(kind as Kind)),
        );
      },
    },
    table: {
      close: async () => undefined,
      async refuse(refused) {
        node.refused = (refused as ConnectionKind[]).map(({ network, direction }) =>
          direction === "to" ? `to ${network}` : network,
        );
      },
    },
    size() {
      node.readings++;
      return { used: (percent() + node.expired) * 1000, max: node.max };
    },
    applied: () => applied,
    clock,
    log: { info: () => undefined, warn: () => undefined },
    inherits,
  });
  onTestFinished(() => guard.close());
  await clock.advance(0);
  /** Lets the entries change within some seconds, and returns the refused networks. */
  const after = async (change: Use) => {
    const from = node.use;
    for (let step = 1; step <= 20; step++) {
      const moved = Object.entries(change).map(([kind, to]) => {
        const before = from[kind as Kind] ?? 0;
        return [kind, before + ((to - before) * step) / 20];
      });
      node.use = { ...from, ...Object.fromEntries(moved) };
      await clock.advance(1000);
    }
    await clock.advance(5000);
    return node.refused;
  };
  return { clock, node, guard, after, percent };
}

test("the network with the most entries is refused at 85%, and released below 75%", async () => {
  const { after, guard } = await guarded({ b: 20 });
  expect(await after({ a: 62 })).toEqual([]);
  expect(await after({ a: 66 })).toEqual(["a"]);
  expect(guard.problems().map(worded)).toMatchObject([
    { summary: expect.stringContaining("network a fills"), fix: expect.stringContaining("at 10.0.0.1 ") },
  ]);
  expect(await after({ a: 56 })).toEqual(["a"]);
  expect(await after({ a: 54 })).toEqual([]);
  expect(guard.problems()).toEqual([]);
});

test("expired entries that Linux still counts neither begin a refusal nor keep one", async () => {
  const { after, node, guard } = await guarded({ a: 40 });
  node.expired = 50;
  await after({});
  expect(guard.refusals).toBe(0);
  expect(await after({ a: 50, b: 36 })).toEqual(["a"]);
  Object.assign(node, { use: { a: 50 }, expired: 36 });
  expect(await after({})).toEqual([]);
});

test("a table with room is never listed, and its size is read once per second", async () => {
  const { after, node } = await guarded({ a: 70 });
  await after({});
  expect(node.samples).toBe(0);
  expect(node.readings).toBeLessThan(30);
});

test.each<[string, Use, string[]]>([
  ["IPv6 connections", { a: 20, b: 66 }, ["b"]],
  ["the clients of another network", { aToB: 86 }, ["a"]],
  ["outside clients", { a: 20, toB: 66 }, ["to b"]],
  ["outside clients and their server", { plainB: 40, toB: 46 }, ["to b"]],
  ["a server and its outside clients", { plainB: 46, toB: 40 }, ["b"]],
  ["a tenant's containers on other nodes", { a: 20, remoteT1: 66 }, ["t1"]],
  ["another node's address in a network", { a: 6, nodeInFabric: 80 }, []],
  ["another node's connections to a published port", { a: 6, nodeInUnderlay: 80 }, []],
  ["evictable entries", { b: 20, evictable: 80 }, []],
  ["assured and evictable entries", { b: 86, evictable: 14 }, ["b"]],
  ["the networks of one tenant", { a: 35, t1: 25, t2: 25, t3: 1 }, ["t1", "t2"]],
  ["the host", { a: 6, host: 80 }, []],
])("a table that %s fill", async (_, use, refused) => {
  expect(await (await guarded(use)).after({})).toEqual(refused);
});

test("a second and a third network cannot take the rest, and a steady one goes on", async () => {
  const { after } = await guarded({ a: 50, c: 30, b: 6 });
  expect(await after({})).toEqual(["a"]);
  expect(await after({ b: 14 })).toEqual(["a", "b"]);
  expect(await after({ t1: 4 })).toEqual(["a", "b", "t1"]);
});

test("a network that grows beside a heavy host is refused when it has taken half of the rest", async () => {
  const { after } = await guarded({ host: 80, a: 6 });
  expect(await after({ a: 14 })).toEqual(["a"]);
});

test("a steady network is released when another one holds more", async () => {
  const { after } = await guarded({ c: 44, a: 42 });
  expect(await after({})).toEqual(["c"]);
  expect(await after({ a: 46 })).toEqual(["a"]);
});

test("no refusal begins below 85%, when the refused network has shrunk", async () => {
  const { after } = await guarded({ a: 46, c: 40 });
  expect(await after({ a: 38 })).toEqual([]);
});

test("a network that grows after a peak of the host is refused while there is room", async () => {
  const { after } = await guarded({ host: 60, a: 17 });
  expect(await after({ host: 83 })).toEqual([]);
  await after({ host: 60 });
  expect(await after({ a: 30 })).toEqual(["a"]);
});

test("a tenant cannot take the rest with its other networks", async () => {
  const { after } = await guarded({ t1: 86 });
  expect(await after({ t2: 8 })).toEqual(["t1", "t2"]);
  expect(await after({ t3: 3.5 })).toEqual(["t1", "t2", "t3"]);
});

test("a burst of evictable entries refuses no steady network, and causes one sample per second", async () => {
  const { clock, node, guard } = await guarded({ b: 80 });
  await clock.advance(5000);
  node.use = { b: 80, evictable: 20 };
  await clock.advance(10_000);
  expect([guard.refusals, guard.refusedNetworks.size]).toEqual([0, 0]);
  expect(node.samples).toBeLessThan(12);
});

test("refusalOf() names the cause only for the refused kind, and to a tenant only for its own network", async () => {
  const { guard } = await guarded({ toB: 86 });
  expect(guard.refusalOf(...ends.toB)?.summary).toMatch(/^outside clients of network b fill/);
  expect(guard.refusalOf(...ends.toB, () => true)?.summary).toMatch("connections from outside clients");
  expect(guard.refusalOf(...ends.toB, () => false)).toBeUndefined();
  for (const [client, server] of [ends.plainB, ends.aToB, ends.nodeInUnderlay])
    expect(guard.refusalOf(client, server)).toBeUndefined();
});

test("a network is released when another one has taken its place", async () => {
  const { after } = await guarded({ a: 80, b: 6 });
  expect(await after({ a: 10, b: 76 })).toEqual(["b"]);
});

test.each([100_000 * 2, 0])("a limit of %i ends the refusal", async (max) => {
  const { after, node } = await guarded({ a: 86 });
  node.max = max;
  expect(await after({})).toEqual([]);
});

test.each([0, 200, 400, 600, 800])(
  "a table that fills in 1.5 s keeps room, in the phase %i",
  async (phaseMs) => {
    const { clock, node, percent } = await guarded({ b: 10 });
    await clock.advance(5000 + phaseMs);
    for (let a = 0; node.refused.length === 0 && percent() < 100; a += 0.6) {
      node.use = { b: 10, a };
      await clock.advance(10);
    }
    expect(percent()).toBeLessThan(90);
  },
);

test("a refusal of an earlier agent goes on, unless the table has room", async () => {
  expect(await (await guarded({ a: 80 }, true)).after({})).toEqual(["a"]);
  expect(await (await guarded({ a: 70 }, true)).after({})).toEqual([]);
});

test("a tenant learns only of its own network, and nothing about the table", async () => {
  const { after, guard } = await guarded({ a: 80, t1: 6 });
  await after({});
  expect(guard.tenantProblems()).toEqual([]);
  await after({ t1: 14 });
  expect(guard.tenantProblems().map(worded)).toMatchObject([
    { tenant: "t", summary: expect.stringContaining("t1") },
  ]);
  expect(JSON.stringify(guard.tenantProblems().map((each) => [each, wordsOf(each)]))).not.toMatch(
    /00000|network a|sysctl/,
  );
});

test.each([
  [899, 1000, undefined],
  [900, 1000, "conntrack-filling"],
  [1000, 1000, "conntrack-full"],
  [1000, 0, undefined],
])("conntrackFinding() with %i of %i entries returns %s", (used, max, code) => {
  expect(conntrackFinding({ used, max })?.code).toBe(code);
});

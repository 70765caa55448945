/** The length of node leases: the setting, the time that counts towards it, and the blocks of an expired lease. */
import { describe, expect, test, vi } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { lengthOf } from "../fence.ts";
import { ipamKeys } from "../plan/records.ts";
import type { Contact } from "./lease-watch.ts";
import { PoolAuthority } from "./pool-authority.ts";
import { noteVacated, vacatedBlocksMax } from "./vacated-blocks.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;

/** Nodes whose name starts with `spot` are ephemeral. */
function fabric(pool = parseCidr("10.9.0.0/28")) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const world = { contact: "other nodes" as Contact };
  const server = () =>
    new PoolAuthority(store, clock, {
      isEphemeral: async (node) => node.startsWith("spot"),
      contact: () => world.contact,
    });
  const pools = server();
  /** Returns the nodes whose leases end. */
  const pass = async (ms: number, by = pools) => {
    const ended = [...(await by.reclaimTick())];
    for (let passed = 0; passed < ms; passed += minuteMs) {
      await clock.advance(minuteMs);
      ended.push(...(await by.reclaimTick()));
    }
    return ended.map(({ node }) => node);
  };
  const claim = async (node: string, by = pools) =>
    (await by.claimBlock(node, (await by.joinNode(node)).epoch, { network: "web", pool })).cidr;
  const createNetwork = () => pools.createNetwork({ name: "web", pools: [{ cidr: pool, blockPrefix: 30 }] });
  return { clock, store, world, server, pools, pass, claim, createNetwork };
}

describe("the setting", () => {
  test("is absent in an existing fabric: 24 hours for ordinary nodes, and an hour for ephemeral ones", async () => {
    const { pools } = fabric();
    expect((await pools.joinNode("n1")).reclaimAfterMs).toBe(dayMs);
    expect(lengthOf((await pools.joinNode("spot1")).reclaimAfterMs)).toBe(hourMs);
  });

  test("lengthens a lease at its next renewal, and shortens only the next lease", async () => {
    const { pools } = fabric();
    const { epoch } = await pools.joinNode("n1");
    await pools.setLeaseLengths({ ordinaryMs: 14 * dayMs });
    expect(lengthOf((await pools.renewNode("n1", epoch)).reclaimAfterMs)).toBe(14 * dayMs);
    await pools.setLeaseLengths({ ordinaryMs: 2 * hourMs });
    expect(lengthOf((await pools.renewNode("n1", epoch)).reclaimAfterMs)).toBe(14 * dayMs);
    expect(lengthOf((await pools.joinNode("n1", epoch)).reclaimAfterMs)).toBe(14 * dayMs);
    expect(lengthOf((await pools.joinNode("n1")).reclaimAfterMs)).toBe(2 * hourMs);
  });

  test("keeps the length that a change leaves out", async () => {
    const { pools } = fabric();
    await pools.setLeaseLengths({ ephemeralMs: 20_000 });
    expect((await pools.reclaimTimes()).ordinary).toBe(dayMs);
    await pools.setLeaseLengths({ ordinaryMs: 3 * dayMs });
    expect(lengthOf((await pools.reclaimTimes()).ephemeral)).toBe(20_000);
  });

  test.each([
    [{ ordinaryMs: hourMs }, "too short; choose a length from 2 h to 28 days"],
    [{ ephemeralMs: 14_999 }, "too short; choose a length from 15 s to 28 days"],
    [{ ephemeralMs: minuteMs, ordinaryMs: 29 * dayMs }, "too long"],
  ])("refuses %o and changes nothing", async (changes, message) => {
    const { pools, store } = fabric();
    await expect(pools.setLeaseLengths(changes)).rejects.toThrow(message);
    expect((await store.range("")).items).toEqual([]);
  });

  test("makes the server check short leases often, from the moment of the change", async () => {
    const { pools, clock } = fabric();
    const check = vi.fn();
    pools.everyLeaseCheck(check);
    await clock.advance(10_000);
    expect(check).not.toHaveBeenCalled();
    await pools.setLeaseLengths({ ephemeralMs: 20_000 });
    await clock.advance(3000);
    expect(check).toHaveBeenCalledOnce();
  });
});

describe("the time towards the end of a lease", () => {
  async function withNodes() {
    const made = fabric();
    await made.pools.setLeaseLengths({ ordinaryMs: 4 * hourMs });
    for (const node of ["n1", "spot1"]) await made.pools.joinNode(node);
    return made;
  }

  test("ends each lease after its own length and margin", async () => {
    const { pass } = await withNodes();
    expect(await pass(62 * minuteMs)).toEqual([]);
    expect(await pass(minuteMs)).toEqual(["spot1"]);
    expect(await pass(187 * minuteMs)).toEqual([]);
    expect(await pass(minuteMs)).toEqual(["n1"]);
  });

  test("leaves out a suspend of the server", async () => {
    const { pass, clock } = await withNodes();
    await pass(minuteMs);
    await clock.advance(60 * hourMs);
    expect(await pass(50 * minuteMs)).toEqual([]);
  });

  test("leaves out the time without contact to any node, and then goes on", async () => {
    const { pass, world } = await withNodes();
    await pass(40 * minuteMs);
    world.contact = "none";
    expect(await pass(5 * hourMs)).toEqual([]);
    world.contact = "other nodes";
    expect(await pass(22 * minuteMs)).toEqual([]);
    expect(await pass(minuteMs)).toEqual(["spot1"]);
  });

  test("counts only for ephemeral and forgotten nodes while the server has just its own node", async () => {
    const { pass, world, pools } = await withNodes();
    await pools.joinNode("forgotten");
    await pools.forgetNode("forgotten");
    world.contact = "own node";
    expect(await pass(5 * hourMs)).toEqual(["spot1", "forgotten"]);
  });

  test("adds up over restarts of the server", async () => {
    const { pass, server } = await withNodes();
    const ended = [];
    for (let restart = 0; restart < 5; restart++) ended.push(await pass(70 * minuteMs, server()));
    expect(ended).toEqual([["spot1"], [], [], [], ["n1"]]);
  });

  test("starts again with a renewal by an earlier server, which keeps the stored count", async () => {
    const { pass, server, store, pools } = await withNodes();
    await pass(4 * hourMs);
    const [lease] = await pools.currentNodeLeases();
    expect(lease?.silence?.ms).toBe(4 * hourMs);
    const value = Buffer.from(JSON.stringify({ ...lease, renewal: (lease?.renewal ?? 0) + 1 }));
    await store.txn({ success: [{ op: "put", key: ipamKeys.node("n1"), value }] });
    expect(await pass(4 * hourMs, server())).toEqual([]);
  });
});

describe("the blocks of an expired lease", () => {
  test("are handed out last and oldest first, by any server, also to a new machine of the same name", async () => {
    const { pass, claim, createNetwork, server } = fabric();
    await createNetwork();
    const other = server();
    const first = await claim("spot1");
    await pass(10 * minuteMs);
    const second = await claim("spot2", other);
    expect(await pass(70 * minuteMs)).toEqual(["spot1", "spot2"]);
    const next = [
      await claim("spot1"),
      await claim("spot2", other),
      await claim("n1", other),
      await claim("n2"),
    ];
    expect(next.slice(2)).toEqual([first, second]);
  });

  test("go to fifty nodes that claim at once through two servers", async () => {
    const { pass, claim, pools, server, createNetwork } = fabric(parseCidr("10.9.0.0/24"));
    await createNetwork();
    const names = (prefix: string, length: number) => Array.from({ length }, (_, at) => `${prefix}${at}`);
    for (const node of names("spot", 64)) await claim(node);
    await pass(70 * minuteMs);
    const other = server();
    const blocks = await Promise.all(names("n", 50).map((node, at) => claim(node, at % 2 ? other : pools)));
    expect(new Set(blocks).size).toBe(50);
  });

  test("are remembered in one bounded record, which goes with the network", async () => {
    const { store, pools, createNetwork } = fabric();
    await createNetwork();
    const many = Array.from({ length: vacatedBlocksMax + 5 }, (_, at) =>
      parseCidr(`fd00:${(at + 1).toString(16)}::/122`),
    );
    await noteVacated(store, "web", new Set(many), new Set());
    const { items } = await store.range("ipam/vacated/");
    expect(items.map(({ value }) => JSON.parse(Buffer.from(value).toString()).blocks)).toEqual([
      many.slice(5),
    ]);
    await pools.deleteNetwork("web");
    expect((await store.range("ipam/vacated/")).items).toEqual([]);
  });
});

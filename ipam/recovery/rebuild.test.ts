/** Single decisions of a recovery, from inventories that are written by hand. */
import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { type BlockClaim, type NetworkRecord, PoolAuthority, Recovery } from "../index.ts";
import { defineNetwork } from "../plan/network.ts";
import { encodeInventory, inventoryBytesMax, type NodeInventory, readInventory } from "./inventory.ts";
import { type Plan, rebuild } from "./rebuild.ts";

const networkOf = (name: string, cidr: string, createdAtMs = 1) =>
  defineNetwork({ name, pools: [{ cidr }] }, createdAtMs);
const web = networkOf("web", "10.9.0.0/16");
const jobs = networkOf("jobs", "10.8.0.0/16");
const empty: Plan = { networks: [], nodeLeases: [], retired: [], blocks: [], statics: [] };

function blockOf(node: string, cidr: string, { name, createdAtMs, pools }: NetworkRecord = web): BlockClaim {
  const pool = pools[0]?.cidr ?? expect.unreachable();
  return {
    network: name,
    networkCreatedAtMs: createdAtMs,
    pool,
    cidr: parseCidr(cidr),
    node,
    epoch: 1,
    serial: 1,
    reserved: [],
  };
}

function inventoryOf(node: string, blocks: readonly BlockClaim[], networks = [web]): NodeInventory {
  return {
    node,
    epoch: 1,
    reclaimAfterMs: 1,
    storeId: "s",
    hasLeft: false,
    blocks,
    statics: [],
    networks,
    peers: [],
  };
}

const rebuilt = (stored: Partial<Plan>, ...inventories: NodeInventory[]) =>
  rebuild({ ...empty, ...stored }, inventories, new Set());

test("a network of the store stays, unless a node has addresses in another one of its name", () => {
  const fresh = networkOf("web", "10.7.0.0/16", 9);
  const blocks = [blockOf("n1", "10.9.0.0/26"), blockOf("n1", "10.8.0.0/26", jobs)];
  const later = { ...jobs, generation: (jobs.generation ?? 0) + 1 };
  const unused = networkOf("unused", "10.6.0.0/16");
  const { plan } = rebuilt({ networks: [fresh, later, unused] }, inventoryOf("n1", blocks, [web, jobs]));
  expect(plan.networks).toEqual([later, unused, web]);
});

test("a stored block stays only for a retired lease, and only if no node reports it", () => {
  const waiting = blockOf("lost", "10.9.0.0/26");
  const taken = blockOf("n1", "10.9.1.0/26");
  const blocks = [waiting, blockOf("lost", "10.9.1.0/26"), blockOf("reclaimed", "10.9.2.0/26")];
  const retired = [{ node: "lost", epoch: 1, renewal: 1, reclaimAfterMs: 1 }];
  expect(rebuilt({ retired, blocks }, inventoryOf("n1", [taken])).plan.blocks).toEqual([waiting, taken]);
});

test("of the claims of a retired and an expired lease, the later one stays", () => {
  const claimOf = (node: string, cidr: string, serial: number) => ({ ...blockOf(node, cidr), serial });
  const blocks = [claimOf("lost", "10.9.0.0/26", 5), claimOf("lost", "10.9.1.0/26", 5)];
  const held = [claimOf("n1", "10.9.0.0/26", 4), claimOf("n1", "10.9.1.0/26", 6)];
  const retired = [{ node: "lost", epoch: 1, renewal: 1, reclaimAfterMs: 1 }];
  const expired = { ...inventoryOf("n1", held), hasLeft: true, used: [] };
  expect(rebuilt({ networks: [web], retired, blocks }, expired).plan.blocks).toEqual([blocks[0], held[1]]);
});

test.each([false, true])(
  "a retired block stays beside an address that it spares (expired: %s)",
  (hasLeft) => {
    const ip = parseIp("10.9.0.7");
    const block = { ...blockOf("lost", "10.9.0.0/26"), reserved: [ip] };
    const { network, pool, cidr } = block;
    const owner = { containerId: "c", ifname: "eth0" };
    const statics = [{ network, pool, block: cidr, ip, node: "n1", epoch: 1, serial: 2, owner }];
    const retired = [{ node: "lost", epoch: 1, renewal: 1, reclaimAfterMs: 1 }];
    const inventory = { ...inventoryOf("n1", []), statics, hasLeft, used: [] };
    const { plan } = rebuilt({ networks: [web], retired, blocks: [block] }, inventory);
    expect(plan).toMatchObject({ blocks: [block], statics });
  },
);

test("an inventory that is too large leaves out only networks in which the node has nothing", () => {
  const others = Array.from({ length: 3000 }, (_, at) => ({ ...jobs, name: `jobs${at}` }));
  const text = encodeInventory(inventoryOf("n1", [blockOf("n1", "10.9.0.0/26")], [...others, web]));
  expect(text.length).toBeLessThanOrEqual(inventoryBytesMax);
  expect(readInventory("n1", text).networks).toContainEqual(web);
});

test("a suspended network counts as its real record, unless that has another name or is damaged", () => {
  const read = (real: object) => {
    const suspended = { ...web, createdAtMs: 2, original: JSON.stringify(real) };
    return readInventory("n1", encodeInventory(inventoryOf("n1", [], [suspended]))).networks;
  };
  expect(read(web)).toEqual([web]);
  for (const real of [jobs, { name: "web" }])
    expect(read(real)).toMatchObject([{ name: "web", createdAtMs: 2 }]);
});

test.each(Object.keys(inventoryOf("n1", [])))("an inventory without %s is refused", (field) => {
  const text = JSON.stringify({ ...inventoryOf("n1", []), [field]: undefined });
  expect(() => readInventory("n1", text)).toThrow("the report is damaged");
});

test("a recovery ends without conflicts only, takes no report afterwards, and lets later networks be later", async () => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const recovery = new Recovery(store, clock);
  const finish = (...gone: string[]) => recovery.finish(gone, async () => undefined);
  const future = networkOf("web", "10.9.0.0/16", clock.wallMs() + 1000);
  const report = (node: string) =>
    recovery.restate(
      node,
      encodeInventory(inventoryOf(node, [blockOf(node, "10.9.0.0/26", future)], [future])),
      {},
    );
  await expect(finish()).rejects.toThrow("finish the recovery: no recovery is in progress");
  await recovery.begin();
  for (const node of ["n1", "n2"]) await report(node);
  await expect(finish()).rejects.toThrow('node "n2" holds 10.9.0.0/26; stop the containers');
  await finish("n2");
  expect(await recovery.status()).toEqual({ phase: "done", reported: [] });
  await expect(report("n3")).rejects.toThrow("no recovery is in progress");
  const next = await new PoolAuthority(store, clock).createNetwork({
    name: "next",
    pools: [{ cidr: "10.5.0.0/16" }],
  });
  expect(next.createdAtMs).toBe(future.createdAtMs + 1);
});

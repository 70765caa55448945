/** Claims beside a second server whose index is outdated, and static and pinned addresses. */
import { beforeEach, expect, test, vi } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { type NetworkRecord, PoolAuthority } from "../index.ts";
import { changePins, pinOf } from "./pins.ts";

const pool = parseCidr("10.9.0.0/29");
const second = parseCidr("10.9.1.0/29");
const spec = { name: "web", pools: [{ cidr: pool, blockPrefix: 30 }] };
let clock: ManualClock;
let store: MemoryStore;
let server: PoolAuthority;
let other: PoolAuthority;
let network: NetworkRecord;
let epoch: number;

beforeEach(async () => {
  clock = new ManualClock();
  store = new MemoryStore({ clock });
  server = new PoolAuthority(store, clock);
  other = new PoolAuthority(store, clock);
  network = await server.createNetwork(spec);
  ({ epoch } = await server.joinNode("n1"));
});

const claimBlock = (of = pool, within = of) =>
  server.claimBlock("n1", epoch, { network: "web", pool: of, within });
const claimStatic = (ip: string, containerId = ip) =>
  server.claimStatic("n1", epoch, {
    network: "web",
    ip: parseIp(ip),
    owner: { containerId, ifname: "eth0" },
  });

test("a server claims in a pool that another server has added, and refuses one that the network lacks", async () => {
  await claimBlock();
  await expect(claimBlock(second)).rejects.toThrow(`has no such pool; use one of ${pool}`);
  await other.updateNetwork("web", { pools: [{ cidr: second, blockPrefix: 30 }] });
  await claimBlock(second);
  expect((await server.poolUse("web")).map(({ blocksClaimed }) => blocksClaimed)).toEqual([1, 1]);
});

test("a server claims by the blocks of a network that another server has created again", async () => {
  await claimBlock();
  await other.deleteNetwork("web", { force: true });
  await other.createNetwork({ name: "web", pools: [{ cidr: pool, blockPrefix: 29 }] });
  expect((await claimBlock()).cidr).toBe(pool);
});

test("a claim reads no list of blocks while the server's index has a free one, however old it is", async () => {
  await claimBlock();
  await clock.advance(60_000);
  const range = vi.spyOn(store, "range");
  await claimBlock();
  expect(range).not.toHaveBeenCalled();
});

test("a block whose addresses are all static is given to nobody", async () => {
  for (const last of [1, 2, 3]) await claimStatic(`10.9.0.${last}`);
  await expect(claimBlock(pool, parseCidr("10.9.0.0/30"))).rejects.toMatchObject({
    code: "IPAM_POOL_EXHAUSTED",
  });
});

test("the release of a static address affects neither its neighbour nor a later claim of it", async () => {
  const first = await claimStatic("10.9.0.1");
  await claimStatic("10.9.0.2");
  await server.releaseStatic(first);
  await claimStatic("10.9.0.1", "next");
  await server.releaseStatic(first);
  const { reserved } = await claimBlock(pool, first.block);
  expect(reserved.toSorted()).toEqual(["10.9.0.0", "10.9.0.1", "10.9.0.2"]);
});

test("a pinned address is only for its owner, until that owner removes the pin", async () => {
  const pins = [pinOf(network, parseIp("10.9.0.2"))];
  const change = async (how: "set" | "remove", id: string) => {
    const { compare, writes } = await changePins(store, how, [{ id, pins }]);
    await store.txn({ compare, success: writes });
  };
  await change("set", "laptop");
  await change("remove", "phone");
  await expect(claimStatic("10.9.0.2")).rejects.toThrow("it is the fixed address of a peer");
  await server.releaseStatic(await claimStatic("10.9.0.2", "laptop"));
  await change("remove", "laptop");
  await claimStatic("10.9.0.2");
});

test("a network with a block and a static address is not deleted, and the error counts both", async () => {
  await claimStatic("10.9.0.1");
  await claimBlock();
  await expect(server.deleteNetwork("web")).rejects.toMatchObject({
    message: expect.stringContaining("1 block and 1 static address of it"),
    details: { blocks: 1, statics: 1 },
  });
});

test("all networks of a group get the error of their transaction, and too many are refused at once", async () => {
  vi.spyOn(store, "txn").mockRejectedValue(new Error("no store"));
  const created = Array.from({ length: 1025 }, (_, at) => server.createNetwork({ ...spec, name: `n${at}` }));
  const messages = await Promise.all(created.map((each) => each.catch(({ message }) => message)));
  expect([...new Set(messages)]).toEqual([
    "no store",
    'create network "n1024": 1024 networks are being created; try again later',
  ]);
});

test("refusals name their subject, for people and for programs", async () => {
  await expect(server.updateNetwork("shop", {})).rejects.toThrow('update network "shop"');
  await expect(server.renewNode("n1", epoch + 1)).rejects.toMatchObject({ details: { currentEpoch: epoch } });
  await expect(server.forgetNode("n2")).rejects.toMatchObject({
    message: expect.stringContaining('forget node "n2": no such node'),
    details: { node: "n2" },
  });
  await store.txn({ success: [{ op: "put", key: "live", value: new Uint8Array() }] });
  const forgetting = new PoolAuthority(store, clock, { liveKeyOf: () => "live" }).forgetNode("n1", {
    force: true,
  });
  await expect(forgetting).rejects.toMatchObject({ code: "IPAM_NODE_ALIVE", details: { node: "n1" } });
  await expect(server.joinNode("n1", epoch, "another")).rejects.toThrow(
    "its addresses come from another store",
  );
});

import { beforeEach, describe, expect, test, vi } from "vitest";
import { cidrContains, type Ip, parseCidr, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import {
  type AddressLease,
  type BlockSource,
  type LeaseJournal,
  type NetworkRecord,
  NodeIpam,
  PoolAuthority,
  storeLeaseJournal,
} from "../index.ts";
import { changesPerCommit } from "./commit-queue.ts";
import { restoreState } from "./node-state.ts";
import { step } from "./node-step.ts";

const hourMs = 3600 * 1000;
let clock: ManualClock;
let authority: PoolAuthority;
let disk: MemoryStore;
let views: Map<string, NetworkRecord>;
let ipam: NodeIpam;
let isPartitioned: boolean;
let calls: string[];
let journalFails: boolean;
let fencedLeases: (readonly AddressLease[])[];
let bootId: string;

beforeEach(async () => {
  clock = new ManualClock();
  authority = new PoolAuthority(new MemoryStore({ clock }), clock);
  disk = new MemoryStore({ clock });
  views = new Map();
  isPartitioned = false;
  journalFails = false;
  calls = [];
  fencedLeases = [];
  bootId = "boot 1";
  await network("web", "10.9.0.0/24", 28);
  await network("tiny", "10.8.0.0/30");
  ipam = await open();
  await join();
});

async function network(name: string, cidr: string, blockPrefix?: number, more: readonly string[] = []) {
  const pools = [
    { cidr, ...(blockPrefix ? { blockPrefix } : {}) },
    ...more.map((other) => ({ cidr: other })),
  ];
  views.set(name, await authority.createNetwork({ name, pools }));
}

function open(): Promise<NodeIpam> {
  const source = () => authority.asBlockSource("n1", () => ipam.epoch() ?? 0, views);
  const call = async <T>(name: string, ask: () => Promise<T>): Promise<T> => {
    calls.push(name);
    if (isPartitioned) throw new FabricError("STORE_UNAVAILABLE" as never, "no server");
    return ask();
  };
  const checked: BlockSource = {
    network: (name) => views.get(name),
    claimBlock: (request) => call("claimBlock", () => source().claimBlock(request)),
    releaseBlock: (claim) => call("releaseBlock", () => source().releaseBlock(claim)),
    claimStatic: (request) => call("claimStatic", () => source().claimStatic(request)),
    releaseStatic: (claim) => call("releaseStatic", () => source().releaseStatic(claim)),
  };
  const journal = storeLeaseJournal(disk, "leases/");
  const failing: LeaseJournal = {
    load: () => journal.load(),
    commit: (changes) => (journalFails ? Promise.reject(new Error("EIO")) : journal.commit(changes)),
  };
  return NodeIpam.open({
    journal: failing,
    source: checked,
    clock,
    bootClock: { now: () => ({ bootId, steadyMs: clock.monotonicMs(), uptimeMs: clock.monotonicMs() }) },
    onFenced: (leases) => fencedLeases.push(leases),
    knowsNetworks: () => true,
  });
}

async function join(): Promise<readonly AddressLease[]> {
  return ipam.joined(clock.monotonicMs(), await authority.joinNode("n1", ipam.epoch()));
}

async function restart(): Promise<void> {
  ipam.stop();
  ipam = await open();
}

const ownerOf = (id: string) => ({ containerId: id, ifname: "eth0" });
const ask = (id: string, address?: string, name = "web") =>
  ipam.allocate({ network: name, owner: ownerOf(id), ...(address ? { addresses: [parseIp(address)] } : {}) });
const code = (expected: string) => expect.objectContaining({ code: expected });
const only = (leases: readonly AddressLease[]): Ip => {
  const [lease] = leases;
  if (!lease || leases.length > 1) throw new Error(`${leases.length} leases`);
  return lease.ip;
};

test("allocate() requests a block from the servers once, then nothing else", async () => {
  for (let i = 0; i < 10; i++) await ask(`c${i}`);
  expect(calls).toEqual(["claimBlock"]);
});

test("allocate() within a part of a pool uses only blocks in it, and needs no server once it has one", async () => {
  await ask("elsewhere");
  const within = (id: string, range: string) =>
    ipam.allocate({ network: "web", owner: ownerOf(id), within: parseCidr(range) });
  const ips = await Promise.all(
    Array.from({ length: 10 }, async (_, i) => only(await within(`c${i}`, "10.9.0.128/27"))),
  );
  isPartitioned = true;
  for (let i = 10; i < 14; i++) ips.push(only(await within(`c${i}`, "10.9.0.128/27")));
  expect(new Set(ips).size).toBe(14);
  expect(ips.every((ip) => cidrContains(parseCidr("10.9.0.128/27"), ip))).toBe(true);
  expect(calls).toEqual(["claimBlock", "claimBlock"]);
  await expect(within("c99", "10.10.0.0/24")).rejects.toEqual(code("IPAM_REQUEST_INVALID"));
});

test("concurrent calls of allocate() give each container its own address", async () => {
  const ips = await Promise.all(Array.from({ length: 100 }, async (_, i) => only(await ask(`c${i}`))));
  expect(new Set(ips).size).toBe(100);
});

test("allocate() returns the same lease to the same owner again, also after a restart", async () => {
  const first = await ask("c1");
  expect(await ask("c1")).toEqual(first);
  await restart();
  expect(await ask("c1")).toEqual(first);
  expect(ipam.leasesOf(ownerOf("c1"))).toEqual(first);
});

test("allocate() gives one address of each family", async () => {
  await network("dual", "10.7.0.0/24", 28, ["fd00::/64"]);
  const leases = await ask("c1", undefined, "dual");
  expect(leases.map((lease) => lease.pool)).toEqual(["10.7.0.0/24", "fd00::/64"]);
});

test("an allocation that fails for one family leaves nothing behind", async () => {
  await network("dual", "10.7.0.0/24", 28, ["fd00::/127"]);
  await ask("c1", undefined, "dual");
  await ask("c2", undefined, "dual");
  const request = { network: "dual", owner: ownerOf("c3"), addresses: [parseIp("10.7.0.200")] };
  await expect(ipam.allocate(request)).rejects.toEqual(code("IPAM_POOL_EXHAUSTED"));
  expect(ipam.leases()).toHaveLength(4);
  expect((await authority.poolUse("dual"))[0]?.statics).toEqual([]);
});

test("a pool of four addresses provides two; then the error gives its name, size and use", async () => {
  await ask("c1", undefined, "tiny");
  await ipam.assertCanAllocate("tiny");
  await ask("c2", undefined, "tiny");
  await expect(ask("c3", undefined, "tiny")).rejects.toThrow(
    /pool 10.8.0.0\/30 is full \(2 addresses .*2 in use/,
  );
  await expect(ipam.assertCanAllocate("tiny")).rejects.toEqual(code("IPAM_POOL_EXHAUSTED"));
});

test("allocate() in an unknown network is refused", async () => {
  await expect(ask("c1", undefined, "nowhere")).rejects.toEqual(code("IPAM_NETWORK_NOT_FOUND"));
});

test("allocate() skips addresses in quarantine, and reuses them after 30 s", async () => {
  const ips = [only(await ask("c1", undefined, "tiny")), only(await ask("c2", undefined, "tiny"))];
  await ipam.release("tiny", ownerOf("c1"));
  await expect(ask("c3", undefined, "tiny")).rejects.toThrow(/1 in quarantine/);
  await clock.advance(29_999);
  await expect(ask("c3", undefined, "tiny")).rejects.toEqual(code("IPAM_POOL_EXHAUSTED"));
  await clock.advance(1);
  expect(only(await ask("c3", undefined, "tiny"))).toBe(ips[0]);
});

test("a held quarantine ends 30 s after the hold", async () => {
  const ips = [only(await ask("c1", undefined, "tiny")), only(await ask("c2", undefined, "tiny"))];
  let holds = ["tiny"];
  ipam.holdQuarantines(() => holds);
  await ipam.release("tiny", ownerOf("c1"));
  await clock.advance(60_000);
  await expect(ask("c3", undefined, "tiny")).rejects.toThrow(/1 in quarantine/);
  holds = [];
  await clock.advance(29_999);
  await expect(ask("c3", undefined, "tiny")).rejects.toThrow(/1 in quarantine/);
  await clock.advance(1);
  expect(only(await ask("c3", undefined, "tiny"))).toBe(ips[0]);
});

test("a hold in another network delays no quarantine", async () => {
  const ips = [only(await ask("c1", undefined, "tiny")), only(await ask("c2", undefined, "tiny"))];
  ipam.holdQuarantines(() => ["web"]);
  await ipam.release("tiny", ownerOf("c1"));
  await clock.advance(30_000);
  expect(only(await ask("c3", undefined, "tiny"))).toBe(ips[0]);
});

test("a kept address leaves its quarantine early only for the container that had it", async () => {
  const ip = only(await ask("first"));
  await ipam.release("web", ownerOf("first"));
  const askAs = (formerOwner: string) =>
    ipam.allocate({
      network: "web",
      owner: ownerOf("next"),
      addresses: [ip],
      formerOwner: ownerOf(formerOwner),
    });
  await expect(askAs("other")).rejects.toThrow("it is in quarantine after another container");
  expect(await askAs("first")).toMatchObject([{ ip, isStatic: false }]);
});

test("a quarantine starts again after a restart", async () => {
  await ask("c1", undefined, "tiny");
  await ask("c2", undefined, "tiny");
  await ipam.release("tiny", ownerOf("c1"));
  await clock.advance(20_000);
  await restart();
  await clock.advance(29_999);
  await expect(ask("c3", undefined, "tiny")).rejects.toEqual(code("IPAM_POOL_EXHAUSTED"));
  await clock.advance(1);
  await ask("c3", undefined, "tiny");
});

test("release() without a lease returns nothing", async () => {
  expect(await ipam.release(undefined, ownerOf("nobody"))).toEqual([]);
});

test("an address is not reused while another is free", async () => {
  const seen = new Set<Ip>();
  for (let i = 0; i < 13; i++) {
    seen.add(only(await ask(`c${i}`)));
    await ipam.release("web", ownerOf(`c${i}`));
    await clock.advance(31_000);
  }
  expect(seen.size).toBe(13);
});

describe("requested addresses", () => {
  test("in the node's own block are allocated without the servers", async () => {
    const first = only(await ask("c1"));
    const next = first.replace(/\d+$/, (last) => String(Number(last) ^ 1));
    calls = [];
    expect(only(await ask("c2", next))).toBe(next);
    expect(calls).toEqual([]);
    await expect(ask("c3", next)).rejects.toEqual(code("IPAM_ADDRESS_IN_USE"));
    await expect(ask("c2", first)).rejects.toEqual(code("IPAM_OWNER_HAS_ADDRESS"));
  });

  test("elsewhere are claimed through the store, and released after their quarantine", async () => {
    expect(only(await ask("c1", "10.9.0.77"))).toBe("10.9.0.77");
    await ipam.release(undefined, ownerOf("c1"));
    await clock.advance(29_000);
    expect((await authority.poolUse("web"))[0]?.statics).toHaveLength(1);
    await clock.advance(10_000);
    expect((await authority.poolUse("web"))[0]?.statics).toEqual([]);
    expect(ipam.status("web")[0]).toMatchObject({ used: 0, quarantined: 0 });
  });

  test.each(["10.9.0.77", "10.9.0.5"])(
    "such as %s are free again on this node after their release",
    async (ip) => {
      await ask("c1", ip);
      await ipam.release(undefined, ownerOf("c1"));
      expect(only(await ask("c2", ip))).toBe(ip);
      await ipam.release(undefined, ownerOf("c2"));
      expect(only(await ask("c3"))).not.toBe(ip);
      expect(only(await ask("c1", ip))).toBe(ip);
    },
  );

  test.each([
    ["10.9.0.0", "IPAM_ADDRESS_RESERVED"],
    ["10.1.0.1", "IPAM_ADDRESS_OUTSIDE"],
  ])("%s is refused with %s", async (ip, expected) => {
    await expect(ask("c1", ip)).rejects.toEqual(code(expected));
  });
});

describe("without servers", () => {
  test("allocation continues inside the node's blocks, also after a restart, and reports why it stops", async () => {
    await ask("c0");
    isPartitioned = true;
    await restart();
    const free = ipam.status("web")[0]?.free ?? 0;
    for (let i = 1; i <= free; i++) await ask(`c${i}`);
    await expect(ask("one more")).rejects.toEqual(code("IPAM_UNAVAILABLE"));
  });

  test("allocation stops 23 h after the last renewal was sent, and the agent is notified once", async () => {
    await ask("c1");
    await clock.advance(23 * hourMs - 1);
    await ask("c2");
    await clock.advance(1);
    await expect(ask("c3")).rejects.toEqual(code("IPAM_FENCED"));
    await expect(ipam.assertCanAllocate("web")).rejects.toEqual(code("IPAM_FENCED"));
    await clock.advance(10_000);
    expect(fencedLeases.map((leases) => leases.length)).toEqual([2]);
    expect(await ipam.release("web", ownerOf("c1"))).toHaveLength(1);
  });

  test("a restart does not extend the time, and a reboot ends it", async () => {
    await ask("c1");
    await clock.advance(23 * hourMs - 1000);
    await restart();
    await ask("c2");
    await clock.advance(1000);
    await expect(ask("c3")).rejects.toEqual(code("IPAM_FENCED"));
    await join();
    await ask("c3");
    bootId = "boot 2";
    await restart();
    await expect(ask("c4")).rejects.toEqual(code("IPAM_FENCED"));
    await join();
    await ask("c4");
  });

  test("failed releases are retried later", async () => {
    await ask("c1");
    await ipam.release("web", ownerOf("c1"));
    await clock.advance(31_000);
    isPartitioned = true;
    await ipam.surrenderEmptyBlocks("web");
    isPartitioned = false;
    await restart();
    await ipam.tick();
    expect((await authority.poolUse("web"))[0]?.blocksClaimed).toBe(0);
    expect(ipam.status("web")[0]?.blocks).toEqual([]);
  });
});

test("a node in a new epoch drops the addresses that are not free, and returns the endpoints to remove", async () => {
  await ask("c1");
  await authority.forgetNode("n1");
  const gone = await join();
  expect(gone).toHaveLength(1);
  expect(ipam.leases()).toEqual([]);
  await restart();
  expect(ipam.leases()).toEqual([]);
  expect(only(await ask("c2"))).toBeDefined();
});

test("renewed() for another epoch than the node's is refused", async () => {
  await expect(ipam.renewed(clock.monotonicMs(), 999)).rejects.toEqual(code("IPAM_STALE_EPOCH"));
});

test("empty blocks are released except one; a block with an address in quarantine is kept", async () => {
  for (let i = 0; i < 20; i++) await ask(`c${i}`);
  for (let i = 0; i < 20; i++) await ipam.release("web", ownerOf(`c${i}`));
  await ipam.surrenderEmptyBlocks("web");
  expect(ipam.status("web")[0]?.blocks).toHaveLength(2);
  await clock.advance(31_000);
  await ipam.releaseIdleBlocks();
  expect(ipam.status("web")[0]?.blocks).toHaveLength(1);
  await ipam.surrenderEmptyBlocks("web");
  expect((await authority.poolUse("web"))[0]?.blocksClaimed).toBe(0);
});

test("a node whose other blocks are full keeps one empty block", async () => {
  for (let i = 0; i < 40; i++) await ask(`c${i}`);
  const [first = parseCidr("0.0.0.0/32")] = ipam.status("web")[0]?.blocks ?? [];
  for (const { ip, owner } of ipam.leases()) if (!cidrContains(first, ip)) await ipam.release("web", owner);
  await clock.advance(36_000);
  await ipam.releaseIdleBlocks();
  expect(ipam.status("web")[0]?.blocks).toHaveLength(2);
});

describe("shortages()", () => {
  const allocate = (id: string) => ipam.allocate({ network: "tiny", owner: ownerOf(id) });

  beforeEach(async () => {
    for (const id of ["a", "b"]) await allocate(id);
    await expect(allocate("c")).rejects.toThrow("heddle network update tiny --pool");
  });

  test("names a full network until an address has left its quarantine", async () => {
    await ipam.release("tiny", ownerOf("a"));
    expect(ipam.shortages()).toEqual([{ network: "tiny", family: 4, pools: ["10.8.0.0/30"] }]);
    await clock.advance(36_000);
    expect(ipam.shortages()).toEqual([]);
  });

  test("ends with a new pool, which the next claim tries first", async () => {
    views.set("tiny", await authority.updateNetwork("tiny", { pools: [{ cidr: "10.7.0.0/24" }] }));
    expect(ipam.shortages()).toEqual([]);
    calls = [];
    expect(await allocate("c")).toMatchObject([{ pool: "10.7.0.0/24" }]);
    expect(calls).toHaveLength(1);
  });

  test("ends with the network", () => {
    views.delete("tiny");
    expect(ipam.shortages()).toEqual([]);
  });
});

test("an exhausted pool reclaims empty blocks from other nodes before allocation fails", async () => {
  const requesting = new PoolAuthority(new MemoryStore({ clock }), clock, {
    askForEmptyBlocks: async () => requesting.releaseBlock(block),
  });
  const { cidr } = (
    await requesting.createNetwork({ name: "one", pools: [{ cidr: "10.6.0.0/28", blockPrefix: 28 }] })
  ).pools[0] ?? { cidr: "" as never };
  const first = await requesting.joinNode("n1");
  const second = await requesting.joinNode("n2");
  const block = await requesting.claimBlock("n1", first.epoch, { network: "one", pool: cidr });
  expect((await requesting.claimBlock("n2", second.epoch, { network: "one", pool: cidr })).node).toBe("n2");
});

test("when the journal fails, nothing is allocated and the state is read again from it", async () => {
  await ask("c0");
  journalFails = true;
  await expect(ask("c1")).rejects.toEqual(code("IPAM_UNAVAILABLE"));
  journalFails = false;
  await ask("c2");
  expect(ipam.leases().map((lease) => lease.owner.containerId)).toEqual(["c0", "c2"]);
});

test("blocks of a network deleted by force are not used for its successor", async () => {
  const old = only(await ask("c1"));
  await authority.deleteNetwork("web", { force: true });
  await network("web", "10.9.0.0/24", 28);
  const other = await authority.joinNode("n2");
  const theirs = await authority.claimBlock("n2", other.epoch, {
    network: "web",
    pool: views.get("web")?.pools[0]?.cidr ?? ("" as never),
  });
  const [mine] = await ask("c2");
  expect(mine?.ip).not.toBe(old);
  expect(ipam.status("web")[0]?.blocks).not.toContain(theirs.cidr);
});

test("remains() has the blocks and leases of a removed network, and no others", async () => {
  await ask("stays");
  const [lease] = await ask("goes", undefined, "tiny");
  views.delete("tiny");
  expect(ipam.remains()).toMatchObject({ blocks: [{ network: "tiny" }], leases: [lease] });
});

test.each([
  ["no container id", { owner: ownerOf("") }, "must have 1-256 characters"],
  ["a long container id", { owner: ownerOf("c".repeat(257)) }, "must have 1-256 characters"],
  [
    "a second address",
    { addresses: [parseIp("10.9.0.200")] },
    /c1.* already has 10\.9\.0\.\d+; release that first/,
  ],
])("allocate() refuses %s", async (_, request, message) => {
  await ask("c1");
  await expect(ipam.allocate({ network: "web", owner: ownerOf("c1"), ...request })).rejects.toThrow(message);
});

test("a full pool's error adds the node's own use", async () => {
  for (const id of ["c1", "c2"]) await ask(id, undefined, "tiny");
  await expect(ask("c3", undefined, "tiny")).rejects.toThrow("; this node has 2 in use and 0 in quarantine");
});

test("a failed allocation abandons the static address that it has claimed, and not one of another network", async () => {
  const epoch = ipam.epoch() ?? 0;
  const claimIn = (name: string, ip: string) =>
    authority.claimStatic("n1", epoch, { network: name, ip: parseIp(ip), owner: ownerOf("c1") });
  const claims = [await claimIn("web", "10.9.0.200"), await claimIn("tiny", "10.8.0.1")];
  const context = {
    nowMs: 0,
    wallMs: 0,
    quarantineMs: 0,
    marginMs: 0,
    boot: { bootId, steadyMs: 0, uptimeMs: 0 },
  };
  let state = restoreState([{ kind: "term", epoch, reclaimAfterMs: hourMs }], context);
  for (const claim of claims) ({ state } = step(state, { kind: "static claimed", claim }, context));
  const { effects } = step(state, { kind: "abandon", network: "web", owner: ownerOf("c1") }, context);
  expect(effects).toEqual([{ kind: "release static", claim: claims[0] }]);
});

test("only the empty blocks of the named network are surrendered, each by one request, and a restart keeps that", async () => {
  for (const name of ["web", "tiny"]) await ipam.assertCanAllocate(name);
  await Promise.all([ipam.surrenderEmptyBlocks("web"), ipam.tick(), ipam.tick()]);
  expect(calls.filter((name) => name === "releaseBlock")).toHaveLength(1);
  await restart();
  expect(ipam.holdings().blocks.map(({ network: name }) => name)).toEqual(["tiny"]);
});

test("fence() keeps everything in the node's own epoch, and returns all leases in another", async () => {
  const leases = await ask("c1");
  const epoch = ipam.epoch() ?? 0;
  expect(await ipam.fence(epoch)).toEqual([]);
  expect([await ipam.fence(epoch + 1), ipam.leases()]).toEqual([leases, []]);
});

test("concurrent allocations share commits of bounded size, and read nothing", async () => {
  await network("large", "10.6.0.0/24", 24);
  await ask("first", undefined, "large");
  const txn = vi.spyOn(disk, "txn");
  const range = vi.spyOn(disk, "range");
  await Promise.all(Array.from({ length: 100 }, (_, at) => ask(`c${at}`, undefined, "large")));
  expect(Math.max(...txn.mock.calls.map(([{ success }]) => success.length))).toBe(changesPerCommit);
  expect(range).not.toHaveBeenCalled();
});

test("the error of a failing journal has its cause and a fix", async () => {
  await ask("c1");
  journalFails = true;
  await expect(ask("c2")).rejects.toThrow("no address was assigned (EIO); check the disk");
});

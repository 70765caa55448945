/** A node that returns after its lease has ended, one whose disk is restored or full, and one that finds a network removed. */
import { describe, expect, test, vi } from "vitest";
import { cidrContains, type Ip, parseCidr, parseIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import {
  type BlockClaim,
  type BlockSource,
  ipamKeys,
  type NetworkRecord,
  NodeIpam,
  PoolAuthority,
  storeLeaseJournal,
} from "../index.ts";

const hourMs = 3600 * 1000;
const pool = parseCidr("10.9.0.0/24");

async function fabric() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const pools = new PoolAuthority(store, clock, { reclaimAfterMs: hourMs });
  const views = new Map<string, NetworkRecord>();
  const createNetwork = async () =>
    views.set("web", await pools.createNetwork({ name: "web", pools: [{ cidr: pool, blockPrefix: 28 }] }));
  await createNetwork();
  /** `budget` counts the claims and commits that succeed; the next one takes effect and loses its answer. */
  const machine = (name: string) => {
    const disk = storeLeaseJournal(new MemoryStore({ clock }), "leases/");
    const self = {
      budget: Number.POSITIVE_INFINITY,
      disk,
      isFull: false,
      backUp,
      onExpired: vi.fn(),
      onFenced: vi.fn(),
      start,
      join,
      allocate,
      addresses,
    };
    let ipam: NodeIpam;
    async function counted<T>(act: () => Promise<T>): Promise<T> {
      if (self.budget < 0) throw new Error("dead");
      const result = await act();
      if (--self.budget < 0) throw new Error("answer lost");
      return result;
    }
    async function start() {
      ipam?.stop();
      self.budget = Number.POSITIVE_INFINITY;
      const direct = pools.asBlockSource(name, () => ipam.epoch() ?? 0, views);
      const source: BlockSource = {
        ...direct,
        claimBlock: (request) => counted(() => direct.claimBlock(request)),
        claimStatic: (request) => counted(() => direct.claimStatic(request)),
      };
      ipam = await NodeIpam.open({
        journal: {
          load: disk.load,
          commit: (changes) =>
            counted(() => (self.isFull ? Promise.reject(new Error("full")) : disk.commit(changes))),
        },
        source,
        clock,
        bootClock: {
          now: () => ({ bootId: "b", steadyMs: clock.monotonicMs(), uptimeMs: clock.monotonicMs() }),
        },
        knowsNetworks: () => true,
        onExpired: self.onExpired,
        onFenced: self.onFenced,
      });
      return ipam;
    }
    /** Returns the addresses that the node has lost. */
    async function join() {
      const unconfirmed = await pools.unconfirmed(name, ipam.epoch() ?? 0, ipam.heldClaims());
      const { epoch, reclaimAfterMs } = await pools.joinNode(name, ipam.epoch());
      const prefixes = epoch === ipam.epoch() ? unconfirmed.map(({ prefix }) => prefix) : [];
      const lost = await ipam.enter(epoch, reclaimAfterMs, prefixes);
      await ipam.renewed(clock.monotonicMs(), epoch, reclaimAfterMs);
      return lost.map(({ ip }) => ip);
    }
    /** Returns a function that restores the disk, and starts the node from it. */
    async function backUp() {
      const records = await disk.load();
      return async () => {
        await disk.commit([{ op: "clear" }, ...records.map((record) => ({ op: "put", record }) as const)]);
        return start();
      };
    }
    async function allocate(containerId: string, ip?: string) {
      const addresses = ip === undefined ? [] : [parseIp(ip)];
      const [lease] = await ipam.allocate({
        network: "web",
        owner: { containerId, ifname: "eth0" },
        addresses,
      });
      return lease?.ip as Ip;
    }
    function addresses() {
      return ipam
        .leases()
        .map(({ ip }) => ip)
        .toSorted();
    }
    return self;
  };
  const joined = async (name: string) => {
    const node = machine(name);
    const ipam = await node.start();
    await node.join();
    return Object.assign(node, { ipam });
  };
  const expire = async () => {
    await pools.reclaimTick();
    await clock.advance(hourMs);
    expect(await pools.reclaimTick()).not.toEqual([]);
  };
  const claimed = async () => (await pools.poolUse("web"))[0];
  return { clock, store, pools, views, createNetwork, joined, expire, claimed };
}

describe("a node that returns after its lease", () => {
  test("keeps all addresses if nobody has taken its blocks", async () => {
    const { joined, expire, claimed } = await fabric();
    const node = await joined("n1");
    const first = await node.allocate("c1");
    await node.allocate("fixed", "10.9.0.200");
    const before = node.addresses();
    const epoch = node.ipam.epoch();
    await expire();
    await (await joined("n2")).allocate("other");
    expect([await node.join(), node.addresses()]).toEqual([[], before]);
    expect(node.ipam.epoch()).toBeGreaterThan(epoch ?? 0);
    expect(await node.allocate("c1")).toBe(first);
    expect(before).not.toContain(await node.allocate("c2"));
    expect((await claimed())?.statics).toEqual([{ ip: "10.9.0.200", node: "n1" }]);
  });

  test("loses only the addresses of a block that another node has taken", async () => {
    const { joined, expire, pools } = await fabric();
    const node = await joined("n1");
    const ips = [];
    for (let i = 0; i < 20; i++) ips.push(await node.allocate(`c${i}`));
    const [, second] = node.ipam.holdings().blocks;
    await expire();
    const { epoch } = await pools.joinNode("n2");
    await pools.claimBlock("n2", epoch, { network: "web", pool, ...(second && { within: second.cidr }) });
    const kept = 16 - (node.ipam.holdings().blocks[0]?.reserved.length ?? 0);
    expect(await node.join()).toEqual(ips.slice(kept));
    expect(node.addresses()).toEqual(ips.slice(0, kept).toSorted());
    expect(node.ipam.holdings().blocks).toHaveLength(1);
  });

  test("loses an address of a free block that another node has requested, and cannot request it either", async () => {
    const { joined, expire } = await fabric();
    const node = await joined("n1");
    const kept = await node.allocate("c1");
    const taken = await node.allocate("c2");
    const released = await node.allocate("c3");
    await expire();
    await node.ipam.release("web", { containerId: "c3", ifname: "eth0" });
    const other = await joined("n2");
    for (const ip of [taken, released]) await other.allocate(`other-${ip}`, ip);
    expect([await node.join(), node.addresses()]).toEqual([[taken], [kept]]);
    for (const ip of [taken, released])
      await expect(node.allocate("c4", ip)).rejects.toMatchObject({ code: "IPAM_ADDRESS_IN_USE" });
  });

  test("keeps its addresses between the end of its lease and the servers' sweep", async () => {
    const { joined, store } = await fabric();
    const node = await joined("n1");
    await node.allocate("c1");
    await node.allocate("fixed", "10.9.0.200");
    const before = node.addresses();
    await store.txn({ success: [{ op: "delete", key: ipamKeys.node("n1") }] });
    expect([await node.join(), node.addresses()]).toEqual([[], before]);
    expect(node.ipam.unclaimedLeases()).toEqual([]);
  });

  test("asks for each address of a block that the server refuses", async () => {
    const { joined, expire, pools, claimed } = await fabric();
    const node = await joined("n1");
    const ip = await node.allocate("c1");
    await expire();
    vi.spyOn(pools, "claimBlock").mockRejectedValue(new FabricError("IPAM_POOL_EXHAUSTED", "claim: full"));
    expect([await node.join(), (await claimed())?.statics]).toEqual([[], [{ ip, node: "n1" }]]);
  });

  test.each([
    "IPAM_NETWORK_NOT_FOUND",
    "IPAM_REQUEST_INVALID",
    "IPAM_ADDRESS_RESERVED",
    "IPAM_ADDRESS_OUTSIDE",
  ] as const)(
    "keeps addresses that are refused with %s, gives out no others, and asks again",
    async (code) => {
      const { joined, expire, pools } = await fabric();
      const node = await joined("n1");
      await node.allocate("c1");
      await node.allocate("fixed", "10.9.0.200");
      const before = node.addresses();
      await expire();
      const spies = (["claimBlock", "claimStatic"] as const).map((name) =>
        vi.spyOn(pools, name).mockRejectedValue(new FabricError(code, "claim: refused")),
      );
      expect([await node.join(), node.addresses()]).toEqual([[], before]);
      const ipam = await node.start();
      expect(ipam.unclaimedLeases()).toHaveLength(2);
      await expect(node.allocate("new")).rejects.toMatchObject({ code });
      for (const spy of spies) spy.mockRestore();
      expect([await node.join(), node.addresses(), ipam.unclaimedLeases()]).toEqual([[], before, []]);
    },
  );

  test("is fenced and keeps its addresses, wherever its return is interrupted", async () => {
    let interruptions = 0;
    for (let budget = 0, isDone = false; !isDone && budget < 50; budget++) {
      const { joined, expire, claimed } = await fabric();
      const node = await joined("n1");
      for (let i = 0; i < 20; i++) await node.allocate(`c${i}`);
      await node.allocate("fixed", "10.9.0.254");
      const before = node.addresses();
      const epoch = node.ipam.epoch();
      await expire();
      node.budget = budget;
      isDone = await node.join().then(
        () => true,
        () => false,
      );
      const ipam = await node.start();
      const records = await node.disk.load();
      if (records.some((record) => record.kind === "term" && record.nextEpoch !== undefined)) {
        interruptions++;
        expect(ipam.fenceStatus().kind).toBe("fenced");
        for (const each of [epoch, ipam.epoch()])
          await expect(ipam.renewed(hourMs, each ?? 0)).rejects.toMatchObject({ code: "IPAM_STALE_EPOCH" });
      }
      expect([await node.join(), node.addresses()]).toEqual([[], before]);
      const blocks = ipam.holdings().blocks.map(({ cidr }) => cidr);
      expect((await claimed())?.byNode).toEqual([
        { node: "n1", epoch: ipam.epoch(), blocks: blocks.toSorted() },
      ]);
    }
    expect(interruptions).toBeGreaterThan(6);
  });

  test("asks for a renewal at each tick while it is fenced", async () => {
    const { joined, clock } = await fabric();
    const node = await joined("n1");
    await clock.advance(57 * 60_000);
    expect(node.onExpired).not.toHaveBeenCalled();
    await clock.advance(45_000);
    expect(node.onExpired.mock.calls.length).toBeGreaterThan(1);
  });
});

describe("a node that is restored from a backup", () => {
  /** Since the backup, the node has returned its second block and a static address, and claimed a third block. */
  async function restored() {
    const made = await fabric();
    const node = await made.joined("n1");
    const ips = [];
    for (let i = 0; i < 20; i++) ips.push(await node.allocate(`c${i}`));
    const fixed = await node.allocate("fixed", "10.9.0.254");
    const [first, second] = node.ipam.holdings().blocks as [BlockClaim, BlockClaim];
    const restore = await node.backUp();
    await made.pools.claimBlock("n1", first.epoch, { network: "web", pool });
    const kept = 16 - first.reserved.length;
    for (const containerId of [
      "fixed",
      ...ips
        .keys()
        .drop(kept)
        .map((at) => `c${at}`),
    ])
      await node.ipam.release("web", { containerId, ifname: "eth0" });
    await made.clock.advance(40_000);
    await node.ipam.surrenderEmptyBlocks("web");
    const ipam = await restore();
    return { ...made, node, ipam, second, fixed, kept: ips.slice(0, kept), returned: ips.slice(kept) };
  }

  async function takeBoth({ pools, joined, second, fixed }: Awaited<ReturnType<typeof restored>>) {
    const other = await joined("n2");
    await other.allocate("theirs", fixed);
    await pools.claimBlock("n2", other.ipam.epoch() ?? 0, { network: "web", pool, within: second.cidr });
  }

  test("loses what another node has taken, keeps the rest, and is never fenced", async () => {
    const made = await restored();
    const { node, ipam, second, fixed, kept, returned } = made;
    await takeBoth(made);
    const epoch = ipam.epoch();
    expect(await node.join()).toEqual([...returned, fixed].toSorted());
    expect([node.addresses(), ipam.epoch(), node.onFenced.mock.calls]).toEqual([kept.toSorted(), epoch, []]);
    expect(cidrContains(second.cidr, await node.allocate("new"))).toBe(false);
    await expect(node.allocate("again", fixed)).rejects.toMatchObject({ code: "IPAM_ADDRESS_IN_USE" });
  });

  test("claims again what nobody has taken", async () => {
    const { node, ipam, pools } = await restored();
    const before = node.addresses();
    expect([await node.join(), node.addresses()]).toEqual([[], before]);
    expect(ipam.heldClaims()).toHaveLength(3);
    expect(await pools.unconfirmed("n1", ipam.epoch() ?? 0, ipam.heldClaims())).toEqual([]);
  });

  test("gives no address in doubt from its first write on, wherever its join is interrupted", async () => {
    let interruptions = 0;
    for (let budget = 0, isDone = false; !isDone && budget < 50; budget++) {
      const made = await restored();
      const { node, second, fixed, kept } = made;
      await takeBoth(made);
      node.budget = budget;
      isDone = await node.join().then(
        () => true,
        () => false,
      );
      interruptions += Number(!isDone);
      const ipam = await node.start();
      await ipam.release("web", { containerId: "fixed", ifname: "eth0" });
      await expect(node.allocate("again", fixed)).rejects.toMatchObject({ code: "IPAM_ADDRESS_IN_USE" });
      const added = await node.allocate("new");
      expect(cidrContains(second.cidr, added)).toBe(false);
      await node.join();
      expect(node.addresses()).toEqual([...kept, added].toSorted());
    }
    expect(interruptions).toBeGreaterThan(0);
  });

  test("does not trust a block that it has returned and claimed again", async () => {
    const { node, joined, pools, second, returned } = await restored();
    await (await joined("n2")).allocate("theirs", returned[0]);
    await pools.claimBlock("n1", second.epoch, { network: "web", pool, within: second.cidr });
    expect(await node.join()).toEqual([returned[0]]);
  });
});

test("a node with a full disk stays in the fabric while it is renewed, and journals the renewal when there is room", async () => {
  const { joined, clock } = await fabric();
  const node = await joined("n1");
  const ip = await node.allocate("c1");
  await node.allocate("c2");
  await node.ipam.release("web", { containerId: "c2", ifname: "eth0" });
  node.isFull = true;
  for (let minutes = 0; minutes < 120; minutes += 20) {
    await clock.advance(20 * 60_000);
    await node.join();
    await expect(node.allocate("new")).rejects.toMatchObject({ code: "IPAM_UNAVAILABLE" });
  }
  expect([node.onFenced.mock.calls, node.addresses()]).toEqual([[], [ip]]);
  node.isFull = false;
  await clock.advance(5000);
  const fence = node.ipam.fenceStatus();
  expect([fence.kind, (await node.start()).fenceStatus()]).toEqual(["open", fence]);
});

describe("a network that was removed by force", () => {
  test.each(["is gone", "was created again"])(
    "and %s leaves no block once its addresses are released",
    async (state) => {
      const { joined, clock, pools, views, createNetwork } = await fabric();
      const node = await joined("n1");
      const ip = await node.allocate("c1");
      await pools.deleteNetwork("web", { force: true });
      views.delete("web");
      if (state === "was created again") await createNetwork();
      if (state === "is gone") expect(await node.join()).toEqual([]);
      await clock.advance(60_000);
      expect(node.ipam.remains()).toMatchObject({ blocks: [{ network: "web" }], leases: [{ ip }] });
      await node.ipam.release("web", { containerId: "c1", ifname: "eth0" });
      await clock.advance(40_000);
      expect(node.ipam.status()).toEqual([]);
    },
  );
});

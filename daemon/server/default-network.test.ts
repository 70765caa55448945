/** The default network of a new fabric: created once, in an unused range. */
import { describe, expect, test, vi } from "vitest";
import { cidrOverlaps, parseCidr } from "../../base/addr/index.ts";
import { lengthOf, PoolAuthority, type UsedRange } from "../../ipam/index.ts";
import { encryptionKey } from "../../registry/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { createDefaultNetwork } from "./default-network.ts";

function fabric(used: readonly UsedRange[] = []) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const pools = new PoolAuthority(store, clock);
  const log = { info: vi.fn(), warn: vi.fn() };
  const start = (...desired: readonly string[][]) =>
    createDefaultNetwork({
      store,
      pools,
      log,
      used: () => used,
      ...(desired[0] && { desired: desired[0].map(parseCidr) }),
    });
  return { start, pools, log, store };
}
const route = (cidr: string): UsedRange => ({
  cidr: parseCidr(cidr),
  kind: "route",
  use: `the route to ${cidr}`,
});

test("only a store that was never written to gets encryption between sites and a lease of 14 days", async () => {
  const fresh = fabric();
  const earlier = fabric();
  await earlier.pools.createNetwork({ name: "shop", pools: [{ cidr: parseCidr("10.7.0.0/16") }] });
  for (const { start } of [fresh, earlier]) await start([]);
  expect((await fresh.store.range(encryptionKey)).items).toHaveLength(1);
  expect((await earlier.store.range(encryptionKey)).items).toEqual([]);
  expect(lengthOf((await fresh.pools.joinNode("n1")).reclaimAfterMs)).toBe(14 * 24 * 3600_000);
  expect((await earlier.pools.joinNode("n1")).reclaimAfterMs).toBe(24 * 3600_000);
});

describe("the default network", () => {
  test("has a free IPv4 pool and a random IPv6 pool, which are kept", async () => {
    const { start } = fabric([route("0.0.0.0/0"), route("10.128.0.0/9")]);
    const pools = await start();
    expect(pools).toEqual([
      expect.stringMatching(/^10\.\d+\.\d+\.0\/18$/),
      expect.stringMatching(/^fd.*::\/64$/),
    ]);
    expect(cidrOverlaps(pools[0] as never, parseCidr("10.128.0.0/9"))).toBe(false);
    expect(await start()).toEqual(pools);
  });

  test("has the pools set by the operator, and is not created for `none`", async () => {
    expect(await fabric().start(["10.7.0.0/16"])).toEqual(["10.7.0.0/16"]);
    const none = fabric();
    expect(await none.start([])).toEqual([]);
    expect(await none.pools.networks()).toEqual([]);
  });

  test("is refused if this host would lose the connection to a peer", async () => {
    const { start, pools } = fabric([
      { cidr: parseCidr("10.7.3.4/32"), kind: "address", use: "SSH client 10.7.3.4" },
    ]);
    await expect(start(["10.7.0.0/16"])).rejects.toMatchObject({
      code: "DAEMON_OPTION_INVALID",
      message: expect.stringContaining("the range includes SSH client 10.7.3.4"),
    });
    expect(await pools.networks()).toEqual([]);
  });

  test("may overlap a route, with a warning", async () => {
    const { start, log } = fabric([route("10.0.0.0/8")]);
    expect(await start(["10.7.0.0/16"])).toEqual(["10.7.0.0/16"]);
    expect(log.warn.mock.lastCall?.[1]).toContain("the route to 10.0.0.0/8 overlaps");
  });

  test("has only IPv6, with a warning, if routes cover all private ranges", async () => {
    const { start, log } = fabric(["10.0.0.0/8", "172.16.0.0/12", "100.64.0.0/10"].map(route));
    expect(await start()).toEqual([expect.stringMatching(/^fd/)]);
    expect(log.warn.mock.lastCall?.[1]).toContain("--default-pool");
  });

  test("keeps the pools of an earlier release, whatever the options", async () => {
    const { start, pools, log } = fabric();
    await pools.createNetwork({ name: "default", pools: [{ cidr: "10.72.0.0/16" }] });
    expect(await start()).toEqual(["10.72.0.0/16"]);
    expect(log.warn).not.toHaveBeenCalled();
    expect(await start(["10.7.0.0/16"])).toEqual(["10.72.0.0/16"]);
    expect(log.warn.mock.lastCall?.[1]).toContain("no effect on an existing fabric");
  });
});

/** The network of `--pod-pool`: created once, extended later, and clear of a previous plugin's pods. */
import { describe, expect, test, vi } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import { PoolAuthority, Recovery } from "../../../ipam/index.ts";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { ensurePodNetwork } from "./pod-network.ts";

function fabric(routes: readonly string[] = []) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const pools = new PoolAuthority(store, clock);
  const used = () => routes.map((cidr) => ({ cidr: parseCidr(cidr), kind: "route" as const, use: cidr }));
  const start = (cidrs: readonly string[], backend?: string) =>
    ensurePodNetwork({
      store,
      pools,
      used,
      log: { warn: vi.fn() },
      desired: { pools: cidrs.map(parseCidr), ...(backend && { backend }) },
    });
  const podPools = async () => (await pools.networks())[0]?.pools;
  return { start, pools, podPools, recovery: new Recovery(store, clock) };
}

describe("the network of pods", () => {
  test("is created once, also by two servers at the same time", async () => {
    const { start, pools } = fabric(["0.0.0.0/0", "10.0.0.0/8"]);
    await Promise.all([start(["10.244.0.0/16"], "vxlan"), start(["10.244.0.0/16"], "vxlan")]);
    expect(await start(["10.244.0.0/16"])).toBeUndefined();
    const [network, ...others] = await pools.networks();
    expect(network).toMatchObject({ name: "pods", backend: "vxlan", policy: "open" });
    expect(network?.pools).toEqual([{ cidr: "10.244.0.0/16", blockPrefix: 26 }]);
    expect(others).toEqual([]);
  });

  test("gets a pool that is added to the option", async () => {
    const { start, podPools } = fabric();
    await start(["10.244.0.0/16"]);
    expect(await start(["10.244.0.0/16", "fd00:10:244::/64"])).toBeUndefined();
    expect(await podPools()).toMatchObject([{ cidr: "10.244.0.0/16" }, { cidr: "fd00:10:244::/64" }]);
  });

  test("stays as it is, with the reason, if a pool is replaced or the backend differs", async () => {
    const { start, podPools } = fabric();
    await start(["10.244.0.0/16"]);
    expect((await start(["10.245.0.0/16"]))?.summary).toContain("--pod-pool lacks 10.244.0.0/16");
    expect((await start(["10.244.0.0/16"], "wireguard"))?.fix).toBe("set --pod-backend auto");
    expect(await podPools()).toHaveLength(1);
  });

  test("excludes the subnets that flannel routes", async () => {
    const { start, podPools } = fabric(["10.244.0.0/32", "10.244.1.0/24", "10.244.1.1/32", "10.244.2.0/24"]);
    await start(["10.244.0.0/16"]);
    expect((await podPools())?.[0]?.exclude).toEqual(["10.244.0.0/26", "10.244.1.0/24", "10.244.2.0/24"]);
  });

  test("excludes the subnets of a hundred nodes as larger ranges", async () => {
    const { start, podPools } = fabric(Array.from({ length: 100 }, (_, node) => `10.244.${node}.0/24`));
    await start(["10.244.0.0/16"]);
    const expected = Array.from({ length: 50 }, (_, pair) => `10.244.${2 * pair}.0/23`);
    expect((await podPools())?.[0]?.exclude).toEqual(expected);
  });

  test("is left to a recovery in progress", async () => {
    const { start, pools, recovery } = fabric();
    await recovery.begin();
    await start(["10.244.0.0/16"]);
    expect(await pools.networks()).toEqual([]);
  });
});

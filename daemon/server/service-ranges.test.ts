import { describe, expect, test } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { defineNetwork, PoolAuthority, type UsedRange } from "../../ipam/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { assertNoServiceRange, chooseServiceRanges } from "./service-ranges.ts";

const clock = new ManualClock();

async function choose(
  desired?: readonly string[],
  used: readonly string[] = [],
  current: readonly string[] = [],
) {
  const pools = new PoolAuthority(new MemoryStore({ clock }), clock);
  await pools.createNetwork({
    name: "shop",
    pools: [{ cidr: "fd72:7272:7272::/64" }, { cidr: "10.1.0.0/16" }],
  });
  return chooseServiceRanges({
    pools,
    desired: desired?.map(parseCidr),
    current: current.map(parseCidr),
    used: () =>
      used.map((cidr): UsedRange => ({ cidr: parseCidr(cidr), kind: "route", use: `the route to ${cidr}` })),
  });
}

describe("the ranges of service addresses", () => {
  test("of a new fabric are not in use by the host or a network", async () => {
    const ranges = await choose(undefined, ["0.0.0.0/0", "240.72.4.0/24"]);
    expect(ranges).toEqual(["240.73.0.0/16", "fd72:7272:7273::/112"]);
  });

  test("stay when the host uses them later, and change with the option", async () => {
    const current = ["240.72.0.0/16"];
    expect(await choose(undefined, ["240.72.4.0/24"], current)).toEqual(current);
    expect(await choose(["10.96.0.0/12"], [], current)).toEqual(["10.96.0.0/12"]);
  });

  test.each([
    [["10.1.4.0/24"], 'overlaps a pool of network "shop"'],
    [["192.0.2.0/24"], "includes the route to 192.0.2.0/25"],
    [["10.2.0.0/16", "10.3.0.0/16"], "one range per address family"],
    [["10.2.0.0/30"], "too small"],
    [["224.0.0.0/24"], "multicast"],
  ])("%j is refused", async (desired, reason) => {
    await expect(choose(desired, ["192.0.2.0/25"])).rejects.toMatchObject({
      code: "DAEMON_OPTION_INVALID",
      message: expect.stringContaining(reason),
    });
  });

  test("cannot be pools of a network", () => {
    const spec = defineNetwork({ name: "web", pools: [{ cidr: "10.96.8.0/24" }] }, 0);
    expect(() => assertNoServiceRange(spec, [parseCidr("10.96.0.0/12")], "create")).toThrow(
      "service addresses",
    );
    expect(() => assertNoServiceRange(spec, [parseCidr("240.72.0.0/16")], "create")).not.toThrow();
  });
});

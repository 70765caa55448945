import { describe, expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { applyAll, mainTable, type RouteSpec } from "../../../kernel/index.ts";
import { routeProtocol } from "../../../overlay/index.ts";
import { MemoryKernel } from "../../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import { readFabricView } from "../dataplane/fabric-view.ts";
import { hostWatchLimits } from "./limits.ts";
import { RoutingWatch } from "./routing-watch.ts";

const { defaultRouteLostMs } = hostWatchLimits;
const own = parseIp("192.0.2.1");
const own6 = parseIp("2001:db8::1");

function route(to: string, fields: Partial<RouteSpec> = {}): RouteSpec {
  return { to: parseCidr(to), type: "unicast", protocol: 3, table: mainTable, ...fields };
}

const uplink = route("0.0.0.0/0", { link: "eth0", via: parseIp("192.0.2.254"), metric: 100 });
const uplink6 = route("::/0", { link: "eth0", via: parseIp("2001:db8::fe") });
const toH2 = route("10.1.2.0/26", {
  link: "eth0",
  via: parseIp("192.0.2.2"),
  protocol: routeProtocol,
  metric: 9,
});

async function start({
  routes = [uplink, uplink6],
  network = {},
  containers = ["10.1.1.1", "fd00::1"],
} = {}) {
  const clock = new ManualClock();
  const kernel = new MemoryKernel({ clock });
  kernel.addDevice("eth0");
  await applyAll(kernel, [
    { op: "address.put", link: "eth0", ip: own, prefix: 24 },
    { op: "address.put", link: "eth0", ip: own6, prefix: 64 },
    ...[toH2, ...routes].map((each) => ({ op: "route.put" as const, route: each })),
  ]);
  const pools = [{ cidr: "10.1.0.0/16" }, { cidr: "fd00::/64" }];
  const view = readFabricView(
    new Map<string, unknown>([
      ["ipam/networks/shop", { name: "shop", pools, masquerade: true, policy: "isolated", ...network }],
      ["ipam/blocks/shop/1", { network: "shop", node: "h1", cidr: "10.1.1.0/26" }],
      ["ipam/blocks/shop/2", { network: "shop", node: "h2", cidr: "10.1.2.0/26" }],
      ["ipam/blocks/shop/3", { network: "shop", node: "h2", cidr: "fd00::200/122" }],
    ]),
  );
  const watch = await RoutingWatch.open({
    kernel,
    clock,
    node: "h1",
    underlay: () => [own],
    view: () => view,
    containers: () => containers.map((ip) => parseIp(ip)),
  });
  return {
    kernel,
    watch,
    change: (op: "route.put" | "route.delete", spec: RouteSpec) => applyAll(kernel, [{ op, route: spec }]),
    /** Returns the findings after the state has lasted for this time. */
    async findingsAfter(ms: number) {
      await watch.findings();
      await clock.advance(ms);
      return (await watch.findings()).map(worded);
    },
  };
}

describe("a default route", () => {
  test.each([
    [uplink, "`ip -4 route replace default via 192.0.2.254 dev eth0 metric 100`"],
    [uplink6, "`ip -6 route replace default via 2001:db8::fe dev eth0`"],
  ])("that is lost is a finding with the command that restores it: $to", async (lost, command) => {
    const { change, findingsAfter, watch } = await start();
    await change("route.delete", lost);
    expect(await findingsAfter(defaultRouteLostMs)).toMatchObject([
      { fix: expect.stringContaining(command) },
    ]);
    await change("route.put", lost);
    expect(await watch.findings()).toEqual([]);
  });

  test("may be missing for a moment, again and again", async () => {
    const { change, findingsAfter } = await start();
    for (let renewal = 0; renewal < 3; renewal++) {
      await change("route.delete", uplink);
      expect(await findingsAfter(defaultRouteLostMs - 1)).toEqual([]);
      await change("route.put", uplink);
      expect(await findingsAfter(1)).toEqual([]);
    }
  });

  test("is not missed on a host that never had one", async () => {
    const { findingsAfter } = await start({ routes: [] });
    expect(await findingsAfter(defaultRouteLostMs)).toEqual([]);
  });

  test.each([
    ["without containers", { containers: [] }],
    ["with containers of the other family only", { containers: ["fd00::1"] }],
    ["without masquerading", { network: { masquerade: false } }],
    ["with an internal network", { network: { policy: "internal" } }],
    ["that has one in another table", { routes: [uplink, { ...uplink, table: 52 }] }],
  ])("is not missed on a node %s", async (_, setting) => {
    const { change, findingsAfter } = await start(setting);
    await change("route.delete", uplink);
    expect(await findingsAfter(defaultRouteLostMs)).toEqual([]);
  });

  test.each([
    [own, 24, uplink],
    [own6, 64, uplink6],
  ])("is not missed when the address %s goes with it", async (ip, prefix, lost) => {
    const { kernel, change, findingsAfter } = await start();
    await change("route.delete", lost);
    await applyAll(kernel, [{ op: "address.delete", link: "eth0", ip, prefix }]);
    expect(await findingsAfter(defaultRouteLostMs)).toEqual([]);
  });

  test("gets no command if its gateway is no longer on the link", async () => {
    const { kernel, change, findingsAfter } = await start();
    await change("route.delete", uplink);
    await applyAll(kernel, [
      { op: "address.delete", link: "eth0", ip: own, prefix: 24 },
      { op: "address.put", link: "eth0", ip: own, prefix: 28 },
    ]);
    expect(await findingsAfter(defaultRouteLostMs)).toMatchObject([
      { fix: expect.stringContaining("its current gateway") },
    ]);
  });
});

describe("another program's route", () => {
  test.each([
    [route("10.1.2.7/32", { type: "blackhole" }), "`ip -4 route del blackhole 10.1.2.7/32`"],
    [
      route("10.1.2.16/28", { type: "unreachable", metric: 7 }),
      "`ip -4 route del unreachable 10.1.2.16/28 metric 7`",
    ],
    [route("fd00::207/128", { type: "prohibit" }), "`ip -6 route del prohibit fd00::207/128`"],
  ])(
    "that discards a part of another node's block is a finding until it is deleted: $to",
    async (foreign, command) => {
      const { watch, change } = await start({ routes: [uplink, uplink6, foreign] });
      expect((await watch.findings()).map(worded)).toEqual([
        {
          code: "route-discards",
          summary: expect.stringContaining("network shop on node h2"),
          fix: expect.stringContaining(command),
        },
      ]);
      await change("route.delete", foreign);
      expect(await watch.findings()).toEqual([]);
    },
  );

  test.each([
    ["around the blocks", route("10.1.0.0/16", { type: "blackhole" })],
    ["for a whole block", route("10.1.2.0/26", { type: "blackhole" })],
    ["in this node's block", route("10.1.1.16/28", { type: "blackhole" })],
    ["in no block", route("10.1.9.9/32", { type: "blackhole" })],
    ["outside of the pools", route("198.51.100.7/32", { type: "unreachable" })],
    ["in another table", route("10.1.2.7/32", { type: "blackhole", table: 52 })],
    ["with a next hop", route("10.1.2.7/32", { link: "eth0" })],
  ])("is no finding %s", async (_, foreign) => {
    const { watch } = await start({ routes: [foreign] });
    expect(await watch.findings()).toEqual([]);
  });
});

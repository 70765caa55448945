/** Counts what the passes read and write for one change, and checks that they miss nothing without a dump. */
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { hostCidr, ipAdd, parseCidr, parseIp } from "../../base/addr/index.ts";
import { type KernelOperation, mainTable } from "../../kernel/index.ts";
import { fabricOf } from "../../test/bench/big-node.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { endpointSpec, webNetwork } from "../../test/fixtures/overlay-nodes.ts";
import type { NodeDesired } from "../desired.ts";
import { putSetting } from "../endpoint/settings.ts";
import type { AttachedEndpoint } from "../endpoint/spec.ts";
import { gateway6, hostInterfaceName, routeProtocol } from "../entry/ownership.ts";
import { DesignCache } from "../plan/design-cache.ts";
import { Reconciler } from "../reconcile/reconciler.ts";

const addressesOf = (number: number) =>
  ["10.200.0.0", "fd00::"].map((first) => ipAdd(parseIp(first), BigInt(number + 1)));

async function node(peers: number, networks: NodeDesired["networks"], isPublished = false) {
  const clock = new ManualClock();
  const kernel = new MemoryKernel({ clock });
  kernel.addDevice("eth0");
  await kernel.apply([
    { op: "address.put", link: "eth0", ip: parseIp("192.0.2.1"), prefix: 24 },
    routeOperation("put", "0.0.0.0/0", { link: "eth0", via: parseIp("192.0.2.254"), protocol: 4 }),
    { op: "link.create", link: { kind: "bridge", name: "docker0" } },
  ]);
  const journal = { load: async () => undefined, save: async () => undefined };
  const reconciler = new Reconciler({ kernel, journal, clock, limits: { fullDumpMs: 1e9 } });
  onTestFinished(() => reconciler.stop());
  const fabric = { ...fabricOf(peers), networks };
  const endpoints = new Map<number, AttachedEndpoint>();
  const update = () => {
    const published = [...(isPublished ? endpoints : [])].flatMap(([number, { addresses }]) =>
      addresses.map((ip) => ({ protocol: "tcp" as const, hostPort: 1000 + number, ip, port: 80 })),
    );
    // The part for WireGuard builds the remotes again for each state.
    const remotes = [...fabric.remotes];
    reconciler.setDesired({ ...fabric, remotes, endpoints: [...endpoints.values()], published }, true);
  };
  reconciler.start();
  update();
  const namespaces = new Set<number>();
  return {
    kernel,
    reconciler,
    clock,
    async toggle(number: number) {
      const attached = endpoints.get(number);
      const spec = endpointSpec(`c${number}`, ...addressesOf(number));
      if (!namespaces.has(number)) kernel.addNetns(spec.netns);
      namespaces.add(number);
      if (attached && endpoints.delete(number)) await reconciler.detach(attached);
      else endpoints.set(number, await reconciler.attach(spec));
      update();
    },
  };
}

function routeOperation(verb: "put" | "delete", to: string, more: object): KernelOperation {
  const route = { to: parseCidr(to), type: "unicast", table: mainTable, protocol: routeProtocol } as const;
  return { op: `route.${verb}`, route: { ...route, ...more } };
}

function otherVeth(name: string): KernelOperation[] {
  return [
    { op: "link.create", link: { kind: "veth", name, peer: { name: `${name}-peer` } } },
    { op: "link.change", link: name, change: { up: true, masterIndex: "docker0" } },
  ];
}

const web = { ...webNetwork, pools: ["10.0.0.0/8", "fd00::/64"].map(parseCidr) };

test.each([
  ["containers", (size: number) => ({ containers: size, peers: 3, isPublished: false })],
  ["published ports", (size: number) => ({ containers: size, peers: 3, isPublished: true })],
  ["peers", (size: number) => ({ containers: 3, peers: size, isPublished: true })],
])(
  "a start, a stop and another program's veth cost no more requests beside ten times the %s",
  async (_, hostOf) => {
    const costAt = async (size: number) => {
      const { containers, peers, isPublished } = hostOf(size);
      const { kernel, clock, toggle } = await node(peers, [web], isPublished);
      for (let number = 0; number < containers; number++) await toggle(number);
      await clock.advance(10_000);
      const reads = [
        "links",
        "link",
        "addresses",
        "routes",
        "neighbours",
        "fdb",
        "routeTo",
        "nftTable",
      ] as const;
      const spies = reads.map((name) => vi.spyOn(kernel, name));
      const writes = vi.spyOn(kernel, "nftApply");
      for (const change of [() => toggle(500), () => toggle(500), () => kernel.apply(otherVeth("veth1"))]) {
        await change();
        await clock.advance(10_000);
      }
      const rows = spies.map(({ mock }) => mock.settledResults.flatMap(({ value }) => value).length);
      expect(rows[reads.indexOf("links")]).toBe(0);
      return [...rows, JSON.stringify(writes.mock.calls).length];
    };
    const small = await costAt(5);
    const large = await costAt(50);
    for (const [at, cost] of large.entries()) expect(cost).toBeLessThanOrEqual(small[at] ?? 0);
  },
);

test.each([false, true])("a start needs no whole plan (with a port: %s)", async (isPublished) => {
  const { reconciler, clock, toggle } = await node(2, [web], isPublished);
  await toggle(0);
  await clock.advance(10_000);
  const designs = vi.spyOn(DesignCache.prototype, "design");
  onTestFinished(() => designs.mockRestore());
  await toggle(1);
  await clock.advance(10_000);
  expect(designs).not.toHaveBeenCalled();
  const { words, ruleset } = await reconciler.dryRun();
  expect({ words, ruleset }).toEqual({ words: [] });
});

test("passes without a dump leave nothing to repair, whatever happens to the links of containers", async () => {
  const tenants = [
    { ...web, tenant: "a" },
    { ...web, name: "other", tenant: "b", pools: [parseCidr("172.20.0.0/16")] },
  ];
  const damage = (number: number, other: number): readonly (readonly KernelOperation[])[] => {
    const link = hostInterfaceName(`c${number}`, "eth0");
    const [own = "", others = ""] = [number, other].map((each) => hostCidr(addressesOf(each)[0] ?? gateway6));
    const change = (change: object): KernelOperation => ({ op: "link.change", link, change });
    const via = parseIp("192.0.2.254");
    return [
      [change({ up: false })],
      [change({ up: false }), change({ up: true })],
      [change({ mtu: 1300 })],
      [change({ masterIndex: "docker0" })],
      [routeOperation("delete", own, { link })],
      [routeOperation("put", others, { link })],
      [routeOperation("put", others, { link }), routeOperation("delete", others, { link })],
      [routeOperation("put", "10.0.0.0/26", { link }), routeOperation("delete", "10.0.0.0/26", { link })],
      [routeOperation("put", own, { link: "eth0", via })],
      [{ op: "address.delete", link, ip: gateway6, prefix: 64, scope: 253 }],
      [putSetting(link, "ipv4/forwarding", 0)],
      [putSetting("heddle0", "ipv4/rp_filter", 1)],
      [false, true].map((up) => ({ op: "link.change", link: "heddle0", change: { up } })),
      otherVeth(`veth${other}`),
      [{ op: "link.change", link: `veth${other}`, change: { masterIndex: 0 } }],
      [{ op: "address.put", link: `veth${other}`, ip: parseIp(`198.51.100.${other + 1}`), prefix: 24 }],
      [{ op: "link.delete", link: `veth${other}` }],
    ];
  };
  const step = fc.record({
    // The numbers beyond the list of damages attach or detach a container.
    kind: fc.nat(damage(0, 0).length + 8),
    number: fc.nat(2),
    other: fc.nat(2),
    pauseMs: fc.constantFrom(0, 6, 20, 3000),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 12 }), async (steps) => {
      const { kernel, reconciler, clock, toggle } = await node(2, tenants, true);
      for (const number of [0, 1]) await toggle(number);
      await clock.advance(3000);
      for (const { kind, number, other, pauseMs } of steps) {
        const operations = damage(number, other)[kind];
        await (operations ? kernel.apply(operations) : toggle(number));
        await clock.advance(pauseMs);
      }
      await clock.advance(5000);
      const { words, ruleset } = await reconciler.dryRun();
      expect({ words, ruleset, problems: reconciler.status.problems }).toEqual({ words: [], problems: [] });
    }),
    { numRuns: 40 },
  );
});

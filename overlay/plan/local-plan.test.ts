import * as fc from "fast-check";
import { expect, test } from "vitest";
import { hostCidr, ipAdd, parseCidr, parseIp } from "../../base/addr/index.ts";
import { type KernelOperation, mainTable } from "../../kernel/index.ts";
import { fabricOf } from "../../test/bench/big-node.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { endpointSpec, webNetwork } from "../../test/fixtures/overlay-nodes.ts";
import type { NodeDesired } from "../desired.ts";
import { attachEndpoint } from "../endpoint/attach.ts";
import { putSetting } from "../endpoint/settings.ts";
import { gateway6, hostInterfaceName, routeProtocol } from "../entry/ownership.ts";
import { observeSysctls } from "../host/sysctls.ts";
import { hostFacts } from "../nft/host-facts.ts";
import { transitLinks } from "../nft/transit.ts";
import { observe, observeLinks, observeRules } from "../observed/observed.ts";
import { PathCache } from "../observed/path-cache.ts";
import { designNode } from "./design.ts";
import { type BasePlan, planLocal } from "./local-plan.ts";
import { planNode } from "./plan.ts";

const addressesOf = (number: number) =>
  ["10.200.0.0", "fd00::"].map((first) => ipAdd(parseIp(first), BigInt(number + 1)));
const route = { type: "unicast", table: mainTable, protocol: routeProtocol } as const;
const networks = [
  { ...webNetwork, tenant: "a", pools: ["10.0.0.0/8", "fd00::/64"].map(parseCidr) },
  { ...webNetwork, tenant: "b", name: "other", pools: [parseCidr("172.20.0.0/16")] },
];

/** A node with the container 0. Each `plan` checks the local plan against the whole one, and applies it. */
async function node() {
  const kernel = new MemoryKernel({ clock: new ManualClock() });
  kernel.addDevice("eth0");
  await kernel.apply([
    { op: "address.put", link: "eth0", ip: parseIp("192.0.2.1"), prefix: 24 },
    { op: "route.put", route: { ...route, to: parseCidr("100.64.0.0/10"), link: "eth0", protocol: 4 } },
    { op: "link.create", link: { kind: "bridge", name: "docker0" } },
  ]);
  let desired: NodeDesired = { ...fabricOf(2), networks, published: [] };
  const dump = () => observe(kernel, desired, new PathCache());
  const settings = async () => ({ sysctls: await observeSysctls(kernel), changed: new Set<string>() });
  let tables = await dump();
  let base: BasePlan;
  const settle = async () => {
    for (let pass = 0; pass < 5; pass++) {
      tables = await dump();
      const observed = { ...tables, ...(await settings()) };
      const operations = planNode(desired, observed);
      base = { desired, observed, design: designNode(desired, observed), unconfirmed: [] };
      if (operations.length === 0) return;
      await kernel.apply(operations);
    }
    throw new Error("the whole plan does not become empty");
  };
  const start = async (number: number, address = number) => {
    const spec = endpointSpec(`c${number}`, ...addressesOf(address));
    if (desired.endpoints.some(({ hostIfname }) => hostIfname === spec.hostIfname)) return;
    kernel.addNetns(spec.netns);
    desired = { ...desired, endpoints: [...desired.endpoints, await attachEndpoint(kernel, spec)] };
  };
  await start(0);
  await settle();
  return {
    kernel,
    start,
    togglePort(number: number) {
      const { published = [] } = desired;
      const others = published.filter(({ hostPort }) => hostPort !== number);
      const own = addressesOf(number).map((ip) => ({
        protocol: "tcp" as const,
        hostPort: number,
        ip,
        port: 80,
      }));
      desired = { ...desired, published: others.length < published.length ? others : [...others, ...own] };
    },
    /** Returns false if the change needed the whole plan. */
    async plan(): Promise<boolean> {
      const names = [...tables.links, ...(await kernel.links())].map(({ name }) => name);
      const patched = await observeLinks(
        kernel,
        tables,
        new Set(names.filter((name) => /^(hd|veth)/.test(name))),
      );
      if (patched) tables = await observeRules(kernel, patched);
      const observed = { ...tables, ...(await settings()) };
      const local = patched && planLocal(base, desired, observed);
      if (!local) return settle().then(() => false);
      const texts = (operations: readonly KernelOperation[]) =>
        operations.map((each) => JSON.stringify(each)).sort();
      expect(texts(local.operations)).toEqual(texts(planNode(desired, observed)));
      expect(local.design).toEqual(designNode(desired, observed));
      for (const facts of [hostFacts, transitLinks])
        expect(facts(base.desired, base.observed)).toEqual(facts(desired, observed));
      await kernel.apply(local.operations);
      base = local;
      return true;
    },
  };
}

function otherVeth(name: string): KernelOperation[] {
  return [
    { op: "link.create", link: { kind: "veth", name, peer: { name: "eth1", netns: "/run/netns/other" } } },
    { op: "link.change", link: name, change: { up: true, masterIndex: "docker0" } },
  ];
}

test("planLocal() serves a start, a new port and another program's veth, but not the end of a port", async () => {
  const { kernel, start, togglePort, plan } = await node();
  kernel.addNetns("/run/netns/other");
  const served: boolean[] = [];
  for (const change of [
    () => start(1),
    async () => togglePort(1),
    () => kernel.apply(otherVeth("veth")),
    async () => togglePort(1),
  ]) {
    await change();
    served.push(await plan());
  }
  expect(served).toEqual([true, true, true, false]);
});

test("planLocal() returns the whole plan or nothing, whatever happens to the links", async () => {
  const damages = (number: number, other: number): readonly (readonly KernelOperation[])[] => {
    const link = hostInterfaceName(`c${number}`, "eth0");
    const to = hostCidr(addressesOf(other)[0] ?? gateway6);
    const change = (change: object, name = link): KernelOperation => ({
      op: "link.change",
      link: name,
      change,
    });
    return [
      [change({ up: false })],
      [change({ mtu: 1300 })],
      [change({ masterIndex: "docker0" })],
      [{ op: "link.delete", link }],
      [{ op: "route.delete", route: { ...route, to, link } }],
      [{ op: "route.put", route: { ...route, to, link } }],
      [{ op: "address.delete", link, ip: gateway6, prefix: 64, scope: 253 }],
      [putSetting(link, "ipv4/forwarding", 0)],
      [putSetting(link, "ipv4/src_valid_mark", 0)],
      otherVeth("veth"),
      [change({ masterIndex: 0 }, "veth")],
      [{ op: "route.put", route: { ...route, to, link: "veth" } }],
      [{ op: "link.delete", link: "veth" }],
    ];
  };
  const change = fc.record({
    kind: fc.integer({ min: -6, max: damages(0, 0).length - 1 }),
    number: fc.nat(2),
    other: fc.nat(2),
  });
  const steps = fc.array(fc.array(change, { maxLength: 2 }), { maxLength: 8 });
  await fc.assert(
    fc.asyncProperty(steps, async (all) => {
      const { kernel, start, togglePort, plan } = await node();
      kernel.addNetns("/run/netns/other");
      for (const changes of all) {
        for (const { kind, number, other } of changes)
          if (kind >= 0) await kernel.apply(damages(number, other)[kind] ?? []);
          else if (kind >= -2) togglePort(number);
          else await start(number, kind === -3 ? other : number);
        await plan();
      }
    }),
    { numRuns: 100 },
  );
});

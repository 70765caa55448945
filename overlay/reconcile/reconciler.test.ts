import * as fc from "fast-check";
import { describe, expect, test, vi } from "vitest";
import { type Cidr, hostCidr, parseCidr, parseIp, parseMac } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { type Kernel, type KernelOperation, spreadMetric } from "../../kernel/index.ts";
import { refusal } from "../../kernel/refusal.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { endpointSpec, localNode, remoteNode, webNetwork } from "../../test/fixtures/overlay-nodes.ts";
import type { NodeDesired } from "../desired.ts";
import { hostInterfaceName } from "../entry/ownership.ts";
import { entryOperation } from "../entry/table-entry.ts";
import type { HostState } from "../host/host-state.ts";
import { poolEntries } from "../plan/pool-entries.ts";
import { Reconciler, type ReconcilerLimits } from "./reconciler.ts";

const desired: NodeDesired = {
  self: localNode,
  networks: [{ ...webNetwork, backend: "vxlan" }],
  remotes: [{ ...remoteNode, prefixes: [{ network: "web", cidr: parseCidr("10.1.2.0/26") }] }],
  endpoints: [],
};

const learned = {
  link: "heddle0",
  ip: parseIp("192.0.2.2"),
  mac: parseMac("02:00:00:00:09:09"),
  permanent: false,
};

const specOf = (id: string) => endpointSpec(id, "10.1.0.5");

interface Bench {
  readonly clock: ManualClock;
  readonly kernel: MemoryKernel;
  readonly saved: HostState[];
  readonly reconciler: Reconciler;
}

async function bench(limits: Partial<ReconcilerLimits> = {}): Promise<Bench> {
  const clock = new ManualClock();
  const kernel = new MemoryKernel({ clock });
  kernel.addDevice("eth0");
  await kernel.apply([
    { op: "address.put", link: "eth0", ip: parseIp("192.0.2.1"), prefix: 24 },
    { op: "sysctl.put", path: ["ipv4", "ip_forward"], value: "0" },
  ]);
  const saved: HostState[] = [];
  const journal = {
    load: async () => saved.at(-1),
    save: async (state: HostState) => void saved.push(state),
  };
  return { clock, kernel, saved, reconciler: new Reconciler({ kernel, journal, clock, limits }) };
}

const heddleTable = { family: "inet", name: "heddle" };

async function withoutHandles(kernel: Kernel): Promise<string> {
  return JSON.stringify((await kernel.nftTable("inet", "heddle")) ?? [], (key, value) =>
    key === "handle" ? undefined : value,
  );
}

const forgetful = { load: async () => undefined, save: async () => {} };

/** Blocks the n-th next `apply` of a kernel until the test releases it. */
function gateApply(
  kernel: MemoryKernel,
  nth: number,
): { kernel: Kernel; reached: Promise<void>; open(): void } {
  const reached = Promise.withResolvers<void>();
  const opened = Promise.withResolvers<void>();
  let calls = 0;
  const apply: Kernel["apply"] = async (operations) => {
    if (++calls === nth) {
      reached.resolve();
      await opened.promise;
    }
    return await kernel.apply(operations);
  };
  const gated = new Proxy<Kernel>(kernel, {
    get: (_target, name) => {
      const member = name === "apply" ? apply : Reflect.get(kernel, name);
      return typeof member === "function" ? member.bind(kernel) : member;
    },
  });
  return { kernel: gated, reached: reached.promise, open: opened.resolve };
}

/** Everything in the namespace except indexes and handles. */
async function snapshot(kernel: MemoryKernel): Promise<unknown> {
  return {
    links: (await kernel.links()).map(({ name, mac, mtu, up, alias }) => ({ name, mac, mtu, up, alias })),
    addresses: await kernel.addresses(),
    routes: await kernel.routes(),
    neighbours: await kernel.neighbours(),
    forward: await kernel.sysctl(["ipv4", "ip_forward"]),
    table: await kernel.nftTable("inet", "heddle"),
  };
}

function routeOf(to: Cidr): KernelOperation & { readonly op: "route.put" | "route.delete" } {
  return {
    op: "route.delete",
    route: { to, type: "unicast", protocol: 72, table: 254, metric: spreadMetric(to) ?? 0 },
  };
}

async function hasRoute(kernel: MemoryKernel, to: string): Promise<boolean> {
  return (await kernel.routes({ protocol: 72 })).some((route) => route.to === to);
}

describe("Reconciler", () => {
  test("does nothing before the first desired state", async () => {
    const { clock, kernel, reconciler } = await bench();
    const before = await snapshot(kernel);
    reconciler.start();
    await clock.advance(120_000);
    expect((await reconciler.reconcileNow()).done).toBe(0);
    expect(await snapshot(kernel)).toEqual(before);
    await reconciler.stop();
  });

  test("brings the kernel to the desired state, and then stays idle", async () => {
    const { clock, kernel, reconciler } = await bench();
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(200);
    expect(await hasRoute(kernel, "10.1.2.0/26")).toBe(true);
    expect(await kernel.nftTable("inet", "heddle")).toBeDefined();
    const { passes } = reconciler.status;
    await clock.advance(10_000);
    expect(reconciler.status).toMatchObject({ passes, problems: [], repairs: 0 });
    expect(await reconciler.reconcileNow()).toMatchObject({ done: 0, rulesetReplaced: false });
    await reconciler.stop();
  });

  test("compares after its own pending changes, and before the repair of another program's", async () => {
    const { clock, kernel, reconciler } = await bench();
    const missing = async () => {
      const compared = await reconciler.compare();
      return compared && [...compared.desired.keys()].filter((key) => !compared.kernel.has(key));
    };
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(200);
    const prefixes = [{ network: "web", cidr: parseCidr("10.1.3.0/26") }];
    reconciler.setDesired({ ...desired, remotes: [{ ...remoteNode, prefixes }] });
    expect(await missing()).toEqual([]);
    await clock.advance(200);
    await kernel.apply([routeOf(parseCidr("10.1.3.0/26"))]);
    expect(await missing()).toEqual([expect.stringContaining("10.1.3.0/26")]);
    await reconciler.stop();
  });

  test("runs no pass for neighbours that Linux learns and forgets by itself", async () => {
    const { clock, kernel, reconciler } = await bench();
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(1000);
    const { passes } = reconciler.status;
    for (const op of ["neighbour.put", "neighbour.delete"] as const) {
      await kernel.apply([{ op, neighbour: { ...learned, link: "eth0" } }]);
      await clock.advance(1000);
    }
    expect(reconciler.status.passes).toBe(passes);
    await reconciler.stop();
  });

  test.each<[string, KernelOperation]>([
    ["neighbour that a learned one has replaced", { op: "neighbour.put", neighbour: learned }],
    [
      "state without a foreign permanent neighbour",
      { op: "neighbour.put", neighbour: { ...learned, ip: parseIp("192.0.2.9"), permanent: true } },
    ],
    ["route", routeOf(parseCidr("10.1.2.0/26"))],
    [
      "neighbour",
      { op: "neighbour.delete", neighbour: { link: "heddle0", ip: parseIp("192.0.2.2"), permanent: true } },
    ],
    [
      "FDB entry",
      { op: "fdb.delete", entry: { link: "heddle0", mac: parseMac("02:00:00:00:02:00"), permanent: true } },
    ],
    ["device", { op: "link.delete", link: "heddle0" }],
    ["device state", { op: "link.change", link: "heddle0", change: { up: false } }],
    ["gateway address", { op: "address.delete", link: "heddle0", ip: parseIp("169.254.1.1"), prefix: 32 }],
  ])("restores the %s within 100 ms", async (_what, loss) => {
    const { clock, kernel, reconciler } = await bench();
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(1000);
    await kernel.apply([loss]);
    const broken = await reconciler.dryRun();
    expect(broken.operations.length).toBeGreaterThan(0);
    await clock.advance(100);
    expect((await reconciler.dryRun()).operations).toEqual([]);
    expect(reconciler.status.repairs).toBeGreaterThan(0);
    await reconciler.stop();
  });

  test("puts back a lost route before the next pass, which takes long on a large node", async () => {
    const { clock, kernel, reconciler } = await bench({ debounceMs: 1000 });
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(5000);
    const { passes } = reconciler.status;
    await kernel.apply([routeOf(parseCidr("10.1.2.0/26"))]);
    await clock.advance(10);
    expect(await hasRoute(kernel, "10.1.2.0/26")).toBe(true);
    expect(reconciler.status).toMatchObject({ passes, repairs: 1 });
    await reconciler.stop();
  });

  test("repairs changes without a notification through the full dump", async () => {
    const { clock, kernel, reconciler } = await bench();
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(1000);
    // The kernel sends no notification for changes made through its own interface.
    await kernel.nftApply([{ delete: { table: { family: "inet", name: "heddle" } } }]);
    await clock.advance(60_000);
    expect(await kernel.nftTable("inet", "heddle")).toBeDefined();
    await reconciler.stop();
  });

  test.each([
    ["its table", { delete: { table: heddleTable } }],
    ["a chain's rules", { flush: { chain: { family: "inet", table: "heddle", name: "antispoof" } } }],
    ["everybody's tables", { flush: { ruleset: null } }],
  ])("repairs %s removed by another program within 100 ms", async (_what, command) => {
    const { clock, kernel, reconciler } = await bench();
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(1000);
    const somebody = await kernel.inside("/proc/1/ns/net");
    const before = await withoutHandles(kernel);
    await somebody.nftApply([command]);
    expect(await withoutHandles(kernel)).not.toEqual(before);
    await clock.advance(100);
    expect(await withoutHandles(kernel)).toEqual(before);
    await reconciler.stop();
  });

  test.each<[string, (bench: Bench) => unknown]>([
    ["a network", ({ reconciler }) => reconciler.setDesired({ ...desired, networks: [] })],
    ["the fence", ({ reconciler }) => reconciler.setDesired({ ...desired, leaseEndMs: 600_000 })],
    [
      "a link of the host",
      ({ kernel }) => {
        kernel.addDevice("eth1");
        return kernel.apply([{ op: "address.put", link: "eth1", ip: parseIp("198.51.100.1"), prefix: 24 }]);
      },
    ],
    [
      "a chain",
      ({ kernel }) => kernel.nftApply([{ add: { chain: { family: "inet", table: "heddle", name: "x" } } }]),
    ],
  ])("follows a change of %s after passes that had nothing to do", async (_what, change) => {
    const parts = await bench();
    const { reconciler } = parts;
    reconciler.setDesired(desired);
    for (let pass = 0; pass < 3; pass++) await reconciler.reconcileNow();
    await change(parts);
    expect(await reconciler.reconcileNow()).toMatchObject({ rulesetReplaced: true });
    expect(await reconciler.reconcileNow()).toMatchObject({ rulesetReplaced: false });
  });

  test("lists the table in a thorough pass only if any transaction has followed the last listing", async () => {
    const { kernel, reconciler } = await bench();
    let transactions = 0;
    Object.assign(kernel, { countForeignNftChanges: () => transactions });
    const read = vi.spyOn(kernel, "nftTable");
    const listingsOfPass = async () => {
      read.mockClear();
      await reconciler.reconcileNow();
      return read.mock.calls.filter(([family]) => family === "inet").length;
    };
    reconciler.setDesired(desired);
    // The second listing verifies the reconciler's own load.
    expect([await listingsOfPass(), await listingsOfPass(), await listingsOfPass()]).toEqual([1, 1, 0]);
    await kernel.nftApply([{ add: { chain: { family: "inet", table: "heddle", name: "x" } } }]);
    transactions++;
    expect(await reconciler.reconcileNow()).toMatchObject({ rulesetReplaced: true });
  });

  /** Each is followed by one text that fills the chain `record`. */
  const isTableLoad = ([commands]: readonly unknown[]) => typeof commands !== "string";

  test("lists the table when another program changed it, not after its own changes or those to other tables", async () => {
    const { clock, kernel, reconciler } = await bench();
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(1000);
    const read = vi.spyOn(kernel, "nftTable");
    const loads = vi.spyOn(kernel, "nftApply");
    const counts = () => [
      read.mock.calls.filter(([family]) => family === "inet").length,
      loads.mock.calls.filter(isTableLoad).length,
    ];
    reconciler.setDesired({ ...desired, networks: [] });
    await clock.advance(1000);
    const somebody = await kernel.inside("/proc/1/ns/net");
    await somebody.nftApply([{ add: { table: { family: "ip", name: "heddle" } } }]);
    await clock.advance(1000);
    // The sets of the network go in a second transaction.
    expect(counts()).toEqual([0, 2]);
    await somebody.nftApply([{ add: { chain: { family: "inet", table: "heddle", name: "x" } } }]);
    await clock.advance(1000);
    expect(counts()).toEqual([1, 3]);
    await reconciler.stop();
  });

  test("does not fight for its table endlessly", async () => {
    const { clock, kernel, reconciler } = await bench();
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(1000);
    const loads = vi.spyOn(kernel, "nftApply");
    const somebody = await kernel.inside("/proc/1/ns/net");
    for (let i = 0; i < 1200; i++) {
      await somebody.nftApply([{ add: { table: heddleTable } }, { delete: { table: heddleTable } }]);
      await clock.advance(50);
    }
    expect(loads.mock.calls.filter(isTableLoad).length).toBeLessThan(400);
    await reconciler.stop();
  });

  test("repairs a setting within 100 ms", async () => {
    const { clock, kernel, reconciler } = await bench();
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(1000);
    await kernel.apply([{ op: "sysctl.put", path: ["ipv4", "ip_forward"], value: "0" }]);
    await clock.advance(100);
    expect(await kernel.sysctl(["ipv4", "ip_forward"])).toBe("72");
    await reconciler.stop();
  });

  test("checks everything after an overrun", async () => {
    const { clock, kernel, reconciler } = await bench();
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(1000);
    await kernel.nftApply([{ delete: { table: { family: "inet", name: "heddle" } } }]);
    kernel.overrun();
    await clock.advance(100);
    expect(await kernel.nftTable("inet", "heddle")).toBeDefined();
    await reconciler.stop();
  });

  test("reports what Linux refuses, retries, and drops the problem when it is solved", async () => {
    const { clock, kernel, reconciler } = await bench();
    reconciler.start();
    reconciler.setDesired(desired);
    kernel.failAt(2, "ENOMEM");
    await clock.advance(20);
    expect(reconciler.status.problems.map(({ code }) => code)).toContain("KERNEL_REFUSED");
    await clock.advance(1000);
    expect(reconciler.status.problems).toEqual([]);
    expect(await hasRoute(kernel, "10.1.2.0/26")).toBe(true);
    await reconciler.stop();
  });

  test("reports a failed pass once when the journal fails, and continues", async () => {
    const { kernel, clock } = await bench();
    let isBroken = true;
    const journal = {
      load: async () => undefined,
      save: async () => {
        if (isBroken) throw (await kernel.apply([{ op: "link.change", link: 99, change: {} }]))[0];
      },
    };
    const reconciler = new Reconciler({ kernel, journal, clock });
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(50);
    expect(reconciler.status.problems).toMatchObject([{ what: "reconciliation" }]);
    expect(await kernel.sysctl(["ipv4", "ip_forward"])).toBe("0");
    isBroken = false;
    await clock.advance(1000);
    expect(reconciler.status.problems).toEqual([]);
    await reconciler.stop();
  });

  test("limits the problems that it keeps, and counts all", async () => {
    const { reconciler } = await bench({ problemsMax: 2 });
    const endpoints = ["a", "b", "c"].map((id) => ({ ...specOf(id), gateways: [] }));
    reconciler.setDesired({ ...desired, endpoints });
    await reconciler.reconcileNow();
    expect(reconciler.status.problems).toHaveLength(2);
    expect(reconciler.status.problemCount).toBe(3);
  });
});

test("Reconciler removes the routing rules of its pools only after its table has taken over", async () => {
  const { kernel } = await bench();
  const entries = desired.networks.flatMap(({ pools }) => pools.flatMap((pool) => poolEntries(pool)));
  await kernel.apply(entries.map((entry) => entryOperation("put", entry)));
  const left = async () =>
    [...(await kernel.rules(4)), ...(await kernel.routes({ table: 7272, family: 4 }))].filter(
      ({ protocol }) => protocol === 72,
    );
  const reconciler = new Reconciler({ kernel, journal: forgetful, clock: new ManualClock() });
  reconciler.setDesired(desired);
  vi.spyOn(kernel, "nftApply").mockRejectedValueOnce(
    new FabricError("KERNEL_REFUSED", "load a table: refused"),
  );
  await reconciler.reconcileNow();
  expect(await left()).toHaveLength(3);
  await reconciler.reconcileNow();
  expect(await left()).toEqual([]);
});

describe("Reconciler with an nft that lists tables differently", () => {
  test("replaces the table at most twice, and again when another program changes it", async () => {
    const { kernel } = await bench();
    const spelled = new Proxy<Kernel>(kernel, {
      get: (_target, name) => {
        if (name === "nftTable")
          return async (...table: [string, string]) => reworded(await kernel.nftTable(...table));
        const member = Reflect.get(kernel, name);
        return typeof member === "function" ? member.bind(kernel) : member;
      },
    });
    const replacements = async (times: number) => {
      const reconciler = new Reconciler({ kernel: spelled, journal: forgetful, clock: new ManualClock() });
      reconciler.setDesired(desired);
      const all: boolean[] = [];
      for (let i = 0; i < times; i++) all.push((await reconciler.reconcileNow()).rulesetReplaced);
      return { all, reconciler };
    };
    expect((await replacements(4)).all).toEqual([true, true, true, false]);
    const { all, reconciler } = await replacements(3);
    expect(all).toEqual([true, true, false]);
    const place = { ...heddleTable, table: heddleTable.name };
    await kernel.nftApply([
      {
        add: {
          rule: { family: place.family, table: place.table, chain: "antispoof", expr: [{ accept: null }] },
        },
      },
    ]);
    expect((await reconciler.reconcileNow()).rulesetReplaced).toBe(true);
    expect((await reconciler.reconcileNow()).rulesetReplaced).toBe(false);
  });

  /** Rewrites the table as a future version of nft might list it. */
  function reworded(objects: readonly unknown[] | undefined): readonly unknown[] | undefined {
    return objects && JSON.parse(JSON.stringify(objects).replaceAll('"accept":null', '"verdict":"accept"'));
  }
});

describe("Reconciler.purge", () => {
  test("restores the host, endpoints included", async () => {
    const { kernel, reconciler } = await bench();
    const before = await snapshot(kernel);
    kernel.addNetns("/run/netns/c1");
    reconciler.setDesired({ ...desired, endpoints: [await reconciler.attach(specOf("c1"))] });
    await reconciler.reconcileNow();
    expect(await snapshot(kernel)).not.toEqual(before);
    const words = (await reconciler.dryPurge()).words;
    expect(words).toContain("nft delete table inet heddle");
    expect(await reconciler.purge()).toMatchObject({ problems: [], words });
    expect(await snapshot(kernel)).toEqual(before);
    expect((await reconciler.dryPurge()).operations).toEqual([]);
  });

  test("keeps a gateway address that was there before", async () => {
    const { kernel, reconciler } = await bench();
    await kernel.apply([
      { op: "address.put", link: "lo", ip: parseIp("169.254.1.1"), prefix: 32, scope: 253 },
    ]);
    const before = await snapshot(kernel);
    reconciler.setDesired(desired);
    await reconciler.reconcileNow();
    await reconciler.purge();
    expect(await snapshot(kernel)).toEqual(before);
  });

  test("restores settings that an earlier process changed", async () => {
    const { kernel, clock, saved, reconciler } = await bench();
    reconciler.setDesired(desired);
    await reconciler.reconcileNow();
    const journal = { load: async () => saved.at(-1), save: async () => {} };
    await new Reconciler({ kernel, journal, clock }).purge();
    expect(await kernel.sysctl(["ipv4", "ip_forward"])).toBe("0");
  });

  test.each([
    ["DOCKER-USER", "1"],
    ["OTHER", "0"],
  ])("on a host with the chain %s, sets forwarding that lacks Heddle's mark to %s", async (name, value) => {
    const { kernel, clock } = await bench();
    await kernel.apply([{ op: "sysctl.put", path: ["ipv4", "ip_forward"], value: "1" }]);
    const table = { family: "ip", name: "filter" };
    await kernel.nftApply([{ add: { table } }, { add: { chain: { family: "ip", table: "filter", name } } }]);
    const journal = {
      load: async () => ({ sysctls: [["ipv4/ip_forward", "0"] as const] }),
      save: async () => {},
    };
    expect((await new Reconciler({ kernel, journal, clock }).purge()).problems).toEqual([]);
    expect(await kernel.sysctl(["ipv4", "ip_forward"])).toBe(value);
  });

  test("keeps forwarding that another program turned on during the first pass", async () => {
    const { kernel, reconciler } = await bench();
    const load = kernel.nftApply.bind(kernel);
    vi.spyOn(kernel, "nftApply").mockImplementationOnce(async (commands) => {
      await kernel.apply([{ op: "sysctl.put", path: ["ipv4", "ip_forward"], value: "1" }]);
      await load(commands);
    });
    reconciler.setDesired(desired);
    await reconciler.reconcileNow();
    await reconciler.purge();
    expect(await kernel.sysctl(["ipv4", "ip_forward"])).toBe("1");
  });

  test("turns off forwarding on a kernel that refused Heddle's value for it", async () => {
    const { kernel, reconciler } = await bench();
    const apply = kernel.apply.bind(kernel);
    vi.spyOn(kernel, "apply").mockImplementation(async (operations) =>
      operations.some((each) => each.op === "sysctl.put" && each.value === "72")
        ? [refusal("write sysctl", "EINVAL")]
        : apply(operations),
    );
    reconciler.setDesired(desired);
    expect((await reconciler.reconcileNow()).problems).toEqual([]);
    expect(await kernel.sysctl(["ipv4", "ip_forward"])).toBe("1");
    await reconciler.purge();
    expect(await kernel.sysctl(["ipv4", "ip_forward"])).toBe("0");
  });

  test.each([
    ["1", { forwarding: "1", acceptRa: "2" }],
    ["72", { forwarding: "0", acceptRa: "1" }],
  ])("leaves a host whose forwarding is %s accepting router advertisements", async (value, expected) => {
    const { kernel, reconciler } = await bench();
    const acceptRa = ["ipv6", "conf", "eth0", "accept_ra"];
    const forwarding = ["ipv6", "conf", "all", "forwarding"];
    await kernel.apply([
      { op: "sysctl.put", path: forwarding, value: "0" },
      { op: "sysctl.put", path: acceptRa, value: "1" },
    ]);
    const networks = desired.networks.map((each) => ({
      ...each,
      pools: [...each.pools, parseCidr("fd01::/48")],
    }));
    reconciler.setDesired({ ...desired, networks });
    await reconciler.reconcileNow();
    await kernel.apply([{ op: "sysctl.put", path: forwarding, value }]);
    await reconciler.purge();
    expect({ forwarding: await kernel.sysctl(forwarding), acceptRa: await kernel.sysctl(acceptRa) }).toEqual(
      expected,
    );
  });

  test("continues after a failure and returns what is left", async () => {
    const { kernel, reconciler } = await bench();
    reconciler.setDesired(desired);
    await reconciler.reconcileNow();
    kernel.failAt(1, "EBUSY");
    const { problems } = await reconciler.purge();
    expect(problems).toHaveLength(1);
    expect(await kernel.link("heddle0")).toBeUndefined();
  });
});

describe("Reconciler.attach and detach", () => {
  test("keep a new container that the desired state does not name yet", async () => {
    const { clock, kernel, reconciler } = await bench();
    kernel.addNetns("/run/netns/c1");
    reconciler.start();
    reconciler.setDesired(desired);
    await reconciler.attach(specOf("c1"));
    reconciler.setDesired(desired);
    await clock.advance(300_000);
    expect(await hasRoute(kernel, "10.1.0.5/32")).toBe(true);
    await reconciler.stop();
  });

  test("do not let a stale desired state restore a withdrawn address", async () => {
    const { clock, kernel, reconciler } = await bench();
    kernel.addNetns("/run/netns/c1");
    reconciler.start();
    const stale = { ...desired, endpoints: [await reconciler.attach(specOf("c1"))] };
    reconciler.setDesired(stale);
    await clock.advance(100);
    await reconciler.detach(specOf("c1"));
    for (const waitMs of [100, 1000]) {
      reconciler.setDesired(stale);
      await clock.advance(waitMs);
      expect(await hasRoute(kernel, "10.1.0.5/32")).toBe(false);
      expect(reconciler.status.problems).toEqual([]);
    }
    await reconciler.stop();
  });

  test("make the address unreachable at once and delete the link in a quiet moment", async () => {
    const { clock, kernel, reconciler } = await bench();
    kernel.addNetns("/run/netns/c1");
    await reconciler.attach(specOf("c1"));
    await reconciler.detach(specOf("c1"));
    expect(await hasRoute(kernel, "10.1.0.5/32")).toBe(false);
    expect(await kernel.link(specOf("c1").hostIfname)).toBeDefined();
    await clock.advance(250);
    expect(await kernel.link(specOf("c1").hostIfname)).toBeUndefined();
  });

  test("delete queued links in one list", async () => {
    const { clock, kernel, reconciler } = await bench();
    for (const id of ["a", "b", "c"]) {
      kernel.addNetns(`/run/netns/${id}`);
      await reconciler.attach(specOf(id));
    }
    for (const id of ["a", "b", "c"]) await reconciler.detach(specOf(id));
    const applied = vi.spyOn(kernel, "apply");
    await clock.advance(250);
    expect(applied.mock.calls.map(([list]) => list.map(({ op }) => op))).toEqual([
      ["link.delete", "link.delete", "link.delete"],
    ]);
    expect((await kernel.links()).map(({ name }) => name)).toEqual(["lo", "eth0"]);
  });

  test("attach again at once after a detach, under the same name or another container id", async () => {
    const { kernel, reconciler } = await bench();
    kernel.addNetns("/run/netns/c1");
    await reconciler.attach(specOf("c1"));
    await reconciler.detach(specOf("c1"));
    await reconciler.attach(specOf("c1"));
    await reconciler.check(specOf("c1"));
    await reconciler.detach(specOf("c1"));
    const other = { ...specOf("c1"), containerId: "c9", hostIfname: hostInterfaceName("c9", "eth0") };
    await reconciler.attach(other);
    await reconciler.check(other);
  });

  test("delete a host end without an endpoint after the grace period, not before", async () => {
    const { clock, kernel, reconciler } = await bench();
    kernel.addNetns("/run/netns/c1");
    const lost = new Reconciler({ kernel, clock, journal: forgetful });
    await lost.attach(specOf("c1"));
    reconciler.start();
    reconciler.setDesired(desired);
    await clock.advance(29_000);
    expect(await kernel.link(specOf("c1").hostIfname)).toBeDefined();
    await clock.advance(61_000);
    expect(await kernel.link(specOf("c1").hostIfname)).toBeUndefined();
    await reconciler.stop();
  });

  test("detach waits for a plan that is being applied, so that the plan cannot restore the route", async () => {
    const { clock, kernel, reconciler: earlier } = await bench();
    kernel.addNetns("/run/netns/c1");
    const endpoint = await earlier.attach(specOf("c1"));
    const to = hostCidr(parseIp("10.1.0.5"));
    await kernel.apply([{ op: "route.delete", route: { to, type: "unicast", protocol: 72, table: 254 } }]);
    const gate = gateApply(kernel, 1);
    const reconciler = new Reconciler({ kernel: gate.kernel, clock, journal: forgetful });
    reconciler.setDesired({ ...desired, endpoints: [endpoint] });
    const pass = reconciler.reconcileNow();
    await gate.reached;
    const detached = reconciler.detach(specOf("c1"));
    await clock.advance(1);
    gate.open();
    await Promise.all([pass, detached]);
    expect(await hasRoute(kernel, "10.1.0.5/32")).toBe(false);
  });

  test("attach protects its link from a concurrent reconciliation", async () => {
    const { clock, kernel } = await bench();
    kernel.addNetns("/run/netns/c1");
    const gate = gateApply(kernel, 2);
    const limits = { orphanGraceMs: 0 };
    const reconciler = new Reconciler({ kernel: gate.kernel, clock, journal: forgetful, limits });
    reconciler.setDesired(desired);
    const attached = reconciler.attach(specOf("c1"));
    await gate.reached;
    await reconciler.reconcileNow();
    gate.open();
    await attached;
    await reconciler.check(specOf("c1"));
  });

  test("refuse calls above their limit instead of queueing endlessly", async () => {
    const { kernel, reconciler } = await bench({ attachmentsMax: 2 });
    for (const id of ["a", "b", "c"]) kernel.addNetns(`/run/netns/${id}`);
    const all = await Promise.allSettled(["a", "b", "c"].map((id) => reconciler.attach(specOf(id))));
    expect(all.map((result) => result.status)).toEqual(["fulfilled", "fulfilled", "rejected"]);
    expect(all[2]).toMatchObject({ reason: { code: "OVERLAY_QUEUE_FULL" } });
  });

  test("end in the state requested last, whatever runs concurrently", async () => {
    const step = fc.record({
      id: fc.constantFrom("a", "b", "c"),
      what: fc.constantFrom("attach", "detach", "reconcile", "desire", "wait"),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 25 }), async (steps) => {
        const { clock, kernel, reconciler } = await bench();
        const ids = ["a", "b", "c"];
        const addressOf = (id: string) => parseIp(`10.1.0.${10 + ids.indexOf(id)}`);
        for (const id of ids) kernel.addNetns(`/run/netns/${id}`);
        reconciler.start();
        reconciler.setDesired(desired);
        const last = new Map<string, boolean>();
        const running: Promise<unknown>[] = [];
        for (const { id, what } of steps) {
          const spec = { ...specOf(id), addresses: [addressOf(id)] };
          if (what === "attach") running.push(reconciler.attach(spec));
          else if (what === "detach") running.push(reconciler.detach(spec));
          else if (what === "reconcile") running.push(reconciler.reconcileNow());
          else if (what === "desire") reconciler.setDesired({ ...desired });
          else await clock.advance(50);
          if (what === "attach" || what === "detach") last.set(id, what === "attach");
        }
        await Promise.all(running);
        await clock.advance(100_000);
        for (const id of ids) {
          const isThere = last.get(id) ?? false;
          expect(await hasRoute(kernel, hostCidr(addressOf(id)))).toBe(isThere);
          expect((await kernel.link(specOf(id).hostIfname)) !== undefined).toBe(isThere);
        }
        expect((await reconciler.dryRun()).operations).toEqual([]);
        await reconciler.stop();
      }),
      { numRuns: 100 },
    );
  });
});

import { describe, expect, test } from "vitest";
import { parseIp, parseMac } from "../../base/addr/index.ts";
import { assertQuota } from "../../base/tenancy/index.ts";
import { MemoryStore, putRecord, type Store } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import {
  type EndpointRig,
  endpointRig,
  type RigParts,
  rigNetns,
  traces,
} from "../../test/lab/endpoint-rig.ts";
import type { AttachRequest, Endpoint } from "./endpoint.ts";
import type { EndpointLinks } from "./ports.ts";
import { assertOneTenant, type EndpointTenants } from "./tenant-rules.ts";

const request: AttachRequest = {
  containerId: "c1",
  ifname: "eth0",
  network: "default",
  origin: { plugin: "cni", name: "default" },
  form: { kind: "interface", netns: rigNetns },
  addresses: [],
};
const withCode = (code: string) => expect.objectContaining({ code });

/** A store that behaves like a full disk while `isFull` returns true. */
function onDisk(store: Store, isFull: () => boolean): Store {
  return new Proxy(store, {
    get: (target, name) => {
      if (name === "txn" && isFull()) return () => Promise.reject(new Error("disk full"));
      const value = Reflect.get(target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

describe("attach", () => {
  test("creates one address, one link and one journal entry, and notifies the listeners", async () => {
    const rig = await endpointRig();
    const notified: string[] = [];
    rig.endpoints.onChange(({ kind, link }) => notified.push(`${kind} ${link?.hostIfname}`));
    const { addresses, link } = await rig.endpoints.attach(request);
    expect(addresses).toEqual([{ ip: "10.1.0.1", pool: "10.1.0.0/29" }]);
    expect(link).toMatchObject({ ifname: "eth0", netns: rigNetns, mtu: 1450, gateways: ["169.254.1.1"] });
    expect(await traces(rig)).toEqual([
      `link ${link?.hostIfname}`,
      "route 10.1.0.1/32",
      "entry endpoint/c1/eth0",
      "1 leases",
    ]);
    expect(rig.endpoints.links()).toEqual([link]);
    await rig.endpoints.detach(request);
    expect(notified).toEqual([`attached ${link?.hostIfname}`, `detached ${link?.hostIfname}`]);
  });

  test("repeated with the same parameters returns the same result and repairs the kernel", async () => {
    const rig = await endpointRig();
    const first = await rig.endpoints.attach(request);
    await rig.kernel.apply([{ op: "link.delete", link: first.link?.hostIfname ?? "" }]);
    expect(await rig.endpoints.attach(request)).toEqual(first);
    await rig.endpoints.check(request);
    expect(rig.addresses.size).toBe(1);
  });

  test.each<[string, Partial<AttachRequest>]>([
    ["network", { network: "web" }],
    ["namespace", { form: { kind: "interface", netns: "/run/netns/c2" } }],
    ["MAC", { form: { kind: "interface", netns: rigNetns, mac: parseMac("02:00:00:00:00:09") } }],
    ["MTU", { form: { kind: "interface", netns: rigNetns, mtu: 1300 } }],
    ["form", { form: { kind: "addresses" } }],
    ["address", { addresses: [parseIp("10.1.0.5")] }],
  ])("again with another %s is refused and changes nothing", async (_what, change) => {
    const rig = await endpointRig();
    await rig.endpoints.attach(request);
    const before = await traces(rig);
    await expect(rig.endpoints.attach({ ...request, ...change })).rejects.toThrow(
      withCode("ENDPOINT_EXISTS"),
    );
    expect(await traces(rig)).toEqual(before);
  });

  test("derives the same MAC for the same address, and uses a requested one", async () => {
    const rig = await endpointRig();
    const first = await rig.endpoints.attach(request);
    await rig.endpoints.detach(request);
    const second = await rig.endpoints.attach(request);
    expect(second.link?.mac).toBe(first.link?.mac);
    await rig.endpoints.detach(request);
    const mac = parseMac("02:00:00:00:00:09");
    const third = await rig.endpoints.attach({
      ...request,
      form: { kind: "interface", netns: rigNetns, mac },
    });
    expect(third.link?.mac).toBe(mac);
  });

  test("for addresses only creates no link", async () => {
    const rig = await endpointRig();
    const endpoint = await rig.endpoints.attach({ ...request, form: { kind: "addresses" } });
    expect(endpoint.link).toBeUndefined();
    expect(await traces(rig)).toEqual(["entry endpoint/c1/eth0", "1 leases"]);
    await rig.endpoints.detach(request);
    expect(await traces(rig)).toEqual([]);
  });

  test("into a missing namespace leaves nothing behind", async () => {
    const rig = await endpointRig();
    const form = { kind: "interface", netns: "/run/netns/gone" } as const;
    await expect(rig.endpoints.attach({ ...request, form })).rejects.toThrow(withCode("KERNEL_NO_NETNS"));
    expect(await traces(rig)).toEqual([]);
  });

  test("leaves nothing behind whichever kernel operation fails, unless the operation is optional", async () => {
    const whole = await endpointRig();
    await whole.endpoints.attach(request);
    const steps = whole.kernel.applied;
    let failures = 0;
    for (let nth = 1; nth <= steps; nth++) {
      const rig = await endpointRig();
      rig.kernel.failAt(nth);
      const failed = await rig.endpoints.attach(request).then(
        () => false,
        () => true,
      );
      if (!failed) continue;
      failures++;
      expect(await traces(rig), `step ${nth}`).toEqual([]);
    }
    // The three settings for neighbour entries are optional.
    expect(failures).toBe(steps - 3);
    expect(failures).toBeGreaterThan(5);
  });

  test("whose intent cannot be written releases the lease", async () => {
    const rig = await endpointRig({
      wrap: (parts) => ({ ...parts, store: onDisk(parts.store, () => true) }),
    });
    await expect(rig.endpoints.attach(request)).rejects.toThrow("disk full");
    expect(await traces(rig)).toEqual([]);
  });

  test("beyond the limit of endpoints is refused", async () => {
    const rig = await endpointRig({ limits: { endpointsMax: 1 } });
    await rig.endpoints.attach({ ...request, form: { kind: "addresses" } });
    const second = { ...request, containerId: "c2" };
    await expect(rig.endpoints.attach(second)).rejects.toThrow(withCode("ENDPOINT_LIMIT"));
    expect(rig.addresses.size).toBe(1);
  });

  test("runs once for two identical concurrent requests", async () => {
    const rig = await endpointRig();
    const [a, b] = await Promise.all([rig.endpoints.attach(request), rig.endpoints.attach(request)]);
    expect(a).toEqual(b);
    expect(rig.addresses.size).toBe(1);
  });
});

describe("detach", () => {
  test("of a missing endpoint succeeds", async () => {
    const rig = await endpointRig();
    await rig.endpoints.detach({ containerId: "never", ifname: "eth0" });
  });

  test("withdraws the routes also after the leases were lost", async () => {
    const rig = await endpointRig();
    const { link } = await rig.endpoints.attach(request);
    await rig.addresses.release(undefined, request);
    await rig.endpoints.detach(request);
    expect((await rig.kernel.routes({ protocol: 72 })).map(({ to }) => to)).toEqual([]);
    expect(await rig.kernel.link(link?.hostIfname ?? "")).toBeDefined();
    expect(await traces(rig)).toEqual([]);
  });

  test("works when the namespace is gone", async () => {
    const rig = await endpointRig();
    await rig.endpoints.attach(request);
    rig.kernel.removeNetns(rigNetns);
    await rig.endpoints.detach(request);
    expect(await traces(rig)).toEqual([]);
  });

  test("keeps the address while the kernel refuses, and succeeds when retried", async () => {
    const rig = await endpointRig();
    await rig.endpoints.attach(request);
    rig.kernel.failAt(1);
    await expect(rig.endpoints.detach(request)).rejects.toThrow();
    expect(rig.addresses.size).toBe(1);
    expect(rig.endpoints.get(request)?.phase).toBe("detaching");
    expect(rig.endpoints.links()).toEqual([]);
    await rig.endpoints.detach(request);
    expect(await traces(rig)).toEqual([]);
  });

  test("succeeds on a full disk, and completes when there is space", async () => {
    const clock = new ManualClock();
    let isFull = false;
    const rig = await endpointRig({
      clock,
      wrap: (parts) => ({ ...parts, store: onDisk(parts.store, () => isFull) }),
    });
    await rig.endpoints.attach(request);
    isFull = true;
    await expect(rig.endpoints.assertWritable()).rejects.toThrow("disk full");
    await rig.endpoints.detach(request);
    expect(rig.endpoints.links()).toEqual([]);
    await clock.advance(5_000);
    expect((await rig.store.range("endpoint/")).items).toHaveLength(1);
    isFull = false;
    await rig.endpoints.assertWritable();
    await clock.advance(5_000);
    await rig.endpoints.idle();
    expect(await traces(rig)).toEqual([]);
  });

  test("on a full disk gives way to the next attach of the same interface", async () => {
    const clock = new ManualClock();
    let isFull = false;
    const rig = await endpointRig({
      clock,
      wrap: (parts) => ({ ...parts, store: onDisk(parts.store, () => isFull) }),
    });
    await rig.endpoints.attach(request);
    isFull = true;
    await rig.endpoints.detach(request);
    isFull = false;
    await rig.endpoints.attach(request);
    await clock.advance(10_000);
    await rig.endpoints.idle();
    expect((await rig.endpoints.check(request)).addresses).toHaveLength(1);
  });

  test("of many endpoints continues after an error and returns it", async () => {
    const rig = await endpointRig();
    const addressesOnly = { ...request, containerId: "c2", form: { kind: "addresses" } } as const;
    await rig.endpoints.attach(request);
    await rig.endpoints.attach(addressesOnly);
    rig.kernel.failAt(1);
    expect(await rig.endpoints.detachAll([request, addressesOnly])).toHaveLength(1);
    expect(rig.endpoints.get(addressesOnly)).toBeUndefined();
  });
});

describe("an endpoint that loses its lease", () => {
  async function cutOff(parts: RigParts = { netnsExists: () => true }): Promise<EndpointRig> {
    const rig = await endpointRig(parts);
    await rig.endpoints.attach(request);
    await rig.addresses.release(undefined, request);
    expect(await rig.endpoints.detachVoid()).toEqual([]);
    return rig;
  }

  test.each(["attach", "detach"] as const)("is cut off until its runtime calls %s", async (call) => {
    const { endpoints } = await cutOff();
    await endpoints.detach({ ...request, containerId: "other" });
    expect(endpoints.cutOff.names()).toEqual(["c1/eth0"]);
    await endpoints[call](request);
    expect(endpoints.cutOff.names()).toEqual([]);
  });

  test("stays cut off through a restart of the agent, until its runtime detaches it or the host reboots", async () => {
    const namesAfter = async (node: EndpointRig, bootId = "first") =>
      (await endpointRig({ node, bootId, netnsExists: () => true })).endpoints.cutOff.names();
    const detached = await cutOff();
    expect(await namesAfter(detached)).toEqual(["c1/eth0"]);
    await detached.endpoints.detach(request);
    expect(await namesAfter(detached)).toEqual([]);
    expect(await namesAfter(await cutOff(), "second")).toEqual([]);
  });

  test("is not cut off if it is from an earlier boot, although its path exists again", async () => {
    const node = await endpointRig();
    await node.endpoints.attach(request);
    const { endpoints } = await endpointRig({ node, bootId: "second", netnsExists: () => true });
    await node.addresses.release(undefined, request);
    expect(await endpoints.detachVoid()).toEqual([]);
    expect([endpoints.list(), endpoints.cutOff.names()]).toEqual([[], []]);
  });

  test("is no longer cut off when its namespace is gone", async () => {
    let exists = true;
    const { endpoints } = await cutOff({ netnsExists: () => exists });
    exists = false;
    expect(endpoints.cutOff.names()).toEqual([]);
  });
});

test("an entry without a boot id belongs to the boot in which this release first reads it", async () => {
  const node = await endpointRig();
  const { bootId: _bootId, ...entry } = await node.endpoints.attach(request);
  await node.store.txn({ success: [putRecord("endpoint/c1/eth0", entry)] });
  const isEarlierIn = async (bootId: string) => {
    const { endpoints } = await endpointRig({ node, bootId });
    return endpoints.list().map((each) => endpoints.isOfEarlierBoot(each));
  };
  expect(await isEarlierIn("first")).toEqual([false]);
  expect(await isEarlierIn("second")).toEqual([true]);
});

describe("check", () => {
  test("detects missing kernel entries", async () => {
    const rig = await endpointRig();
    const { link } = await rig.endpoints.attach(request);
    await rig.kernel.apply([{ op: "link.change", link: link?.hostIfname ?? "", change: { mtu: 1400 } }]);
    await expect(rig.endpoints.check(request)).rejects.toThrow(withCode("OVERLAY_ENDPOINT_DRIFT"));
  });

  test("detects a lost lease", async () => {
    const rig = await endpointRig();
    await rig.endpoints.attach(request);
    await rig.addresses.release(undefined, request);
    await expect(rig.endpoints.check(request)).rejects.toThrow(withCode("ENDPOINT_LEASE_LOST"));
  });

  test("of an endpoint that is not attached is refused", async () => {
    const rig = await endpointRig();
    await expect(rig.endpoints.check(request)).rejects.toThrow(withCode("ENDPOINT_NOT_FOUND"));
  });
});

describe("after a crash", () => {
  /** Allows `steps` calls to the kernel, the store and the addresses; from then on the process counts as dead. */
  function crashAfter(steps: number): { wrap: NonNullable<RigParts["wrap"]>; crashed: () => boolean } {
    let left = steps;
    const dying = <T extends object>(part: T): T =>
      new Proxy(part, {
        get: (target, name) => {
          const value = Reflect.get(target, name);
          if (typeof value !== "function") return value;
          if (name === "leasesOf" || name === "range") return value.bind(target);
          return async (...args: unknown[]) => {
            if (left-- <= 0) throw new Error("crashed before");
            const result: unknown = await value.apply(target, args);
            if (left-- <= 0) throw new Error("crashed after");
            return result;
          };
        },
      });
    const wrap = (parts: Parameters<NonNullable<RigParts["wrap"]>>[0]) => ({
      addresses: dying(parts.addresses),
      links: dying<EndpointLinks>(parts.links),
      store: dying(parts.store),
    });
    return { wrap, crashed: () => left < 0 };
  }

  async function crashAt(
    step: number,
    act: (rig: EndpointRig) => Promise<unknown>,
    before: boolean,
  ): Promise<EndpointRig | undefined> {
    const node = await endpointRig();
    if (before) await node.endpoints.attach(request);
    const { wrap, crashed } = crashAfter(step);
    const rig = await endpointRig({ node, wrap });
    await act(rig).catch(() => undefined);
    await rig.reconciler.stop(); // simulates the next process, which deletes links without an endpoint
    return crashed() ? endpointRig({ node }) : undefined;
  }

  const acts = [
    ["an attach", (rig: EndpointRig) => rig.endpoints.attach(request), false],
    ["a detach", (rig: EndpointRig) => rig.endpoints.detach(request), true],
  ] as const;

  describe.each(acts)("in the middle of %s", (_name, act, before) => {
    test("a repeated attach completes it", async () => {
      let step = 0;
      for (; ; step++) {
        const rig = await crashAt(step, act, before);
        if (!rig) break;
        const { link } = await rig.endpoints.attach(request);
        await rig.endpoints.check(request);
        expect(await traces(rig)).toEqual([
          `link ${link?.hostIfname}`,
          `route ${link?.addresses[0]}/32`,
          "entry endpoint/c1/eth0",
          "1 leases",
        ]);
      }
      expect(step).toBeGreaterThan(5);
    });

    test("a detach removes every trace", async () => {
      for (let step = 0; ; step++) {
        const rig = await crashAt(step, act, before);
        if (!rig) return;
        await rig.endpoints.detach(request);
        expect(await traces(rig)).toEqual([]);
      }
    });

    test("an attach with other parameters replaces the incomplete endpoint", async () => {
      for (let step = 0; ; step++) {
        const rig = await crashAt(step, act, before);
        if (!rig) return;
        if (rig.endpoints.get(request)?.phase === "attached") continue;
        const endpoint = await rig.endpoints.attach({ ...request, form: { kind: "addresses" } });
        expect(endpoint.link).toBeUndefined();
        expect(await traces(rig)).toEqual(["entry endpoint/c1/eth0", "1 leases"]);
      }
    });
  });

  test("an endpoint without its leases is removed at start", async () => {
    let found = 0;
    for (let step = 0; ; step++) {
      const rig = await crashAt(step, (each) => each.endpoints.detach(request), true);
      if (!rig) break;
      const entry = rig.endpoints.get(request);
      const isLost = entry !== undefined && rig.addresses.size === 0;
      if (isLost) found++;
      expect(rig.endpoints.links()).toHaveLength(entry && !isLost ? 1 : 0);
      expect(await rig.endpoints.detachVoid()).toEqual([]);
      if (isLost) expect(await traces(rig)).toEqual([]);
    }
    expect(found).toBeGreaterThan(0);
  });

  test("a detach removes the link of an endpoint whose journal was lost", async () => {
    const node = await endpointRig();
    await node.endpoints.attach(request);
    const { kernel, addresses } = node;
    const rig = await endpointRig({ node: { kernel, addresses, store: new MemoryStore() } });
    await rig.endpoints.detach(request);
    expect(await traces(rig)).toEqual([]);
  });

  test("an unreadable journal entry prevents the start", async () => {
    const rig = await endpointRig();
    await rig.store.txn({ success: [{ op: "put", key: "endpoint/c1/eth0", value: Buffer.from("{") }] });
    await expect(endpointRig({ node: rig })).rejects.toThrow(withCode("ENDPOINT_JOURNAL_INVALID"));
  });
});

test("a hanging kernel makes the call time out, and the next attach completes it", async () => {
  const clock = new ManualClock();
  let letGo: () => void = () => undefined;
  const hang = new Promise<void>((resolve) => {
    letGo = resolve;
  });
  const rig = await endpointRig({
    clock,
    limits: { deadlineMs: 2000 },
    wrap: (parts) => ({
      ...parts,
      links: {
        check: (spec) => parts.links.check(spec),
        detach: (target) => parts.links.detach(target),
        attach: async (spec) => {
          await hang;
          return parts.links.attach(spec);
        },
      },
    }),
  });
  const late = expect(rig.endpoints.attach(request)).rejects.toThrow(withCode("ENDPOINT_DEADLINE"));
  await clock.advance(2000);
  await late;
  letGo();
  const again = await rig.endpoints.attach(request);
  expect(again.addresses).toEqual([{ ip: "10.1.0.1", pool: "10.1.0.0/29" }]);
});

describe("tenants", () => {
  const owners: Readonly<Record<string, string>> = { web: "a", "a-db": "a", b: "b" };
  const tenants: EndpointTenants = {
    ofNetwork: (network) => owners[network],
    ofAddress: () => "a",
    assertPorts: (action, name, needed) =>
      assertQuota(action, { name, createdAtMs: 0, quotas: { publishedPorts: 2 } }, "publishedPorts", needed),
  };

  function requestIn(network: string, more: Partial<AttachRequest> = {}): AttachRequest {
    const form = { kind: "interface", netns: rigNetns } as const;
    const origin = { plugin: "cni", name: network } as const;
    return { containerId: "c1", ifname: "eth0", network, origin, form, addresses: [], ...more };
  }

  test("attach() refuses a container of a tenant in a network of the operator, and changes nothing", async () => {
    const rig = await endpointRig({ tenants });
    await rig.endpoints.attach(requestIn("web"));
    const before = await traces(rig);
    await expect(rig.endpoints.attach(requestIn("default", { ifname: "eth1" }))).rejects.toThrow(
      'a container in network "web" of tenant a cannot join network "default" of the operator',
    );
    expect(await traces(rig)).toEqual(before);
  });

  test.each([
    ["web", "a-db", true],
    ["default", "shop", true],
    ["web", "b", false],
    ["default", "web", false],
  ])("a Docker container in %s may join %s: %s", (first, second, isAllowed) => {
    const form = { kind: "handover", netns: "/sandbox", gateways: [] } as const;
    const joined: Endpoint = { phase: "attaching", request: requestIn(first, { form }), createdAtMs: 0 };
    const join = () => assertOneTenant(requestIn(second, { containerId: "c2", form }), [joined], tenants);
    if (isAllowed) expect(join).not.toThrow();
    else expect(join).toThrow("--policy shared");
  });

  test("only a peer gets the addresses of a tenant without an interface", () => {
    const bare = requestIn("web", { form: { kind: "addresses" } });
    expect(() => assertOneTenant(bare, [], tenants)).toThrow("another plugin");
    expect(() =>
      assertOneTenant({ ...bare, origin: { plugin: "peer", name: "a-pc" } }, [], tenants),
    ).not.toThrow();
  });

  test("the quota of published ports counts those of all runtimes, and a refusal changes nothing", async () => {
    const rig = await endpointRig({ tenants });
    const ports = (...all: readonly number[]) =>
      all.map((hostPort) => ({ protocol: "tcp" as const, hostPort, port: 80 }));
    const publish = (...all: readonly number[]) =>
      rig.endpoints.attach(
        requestIn("web", { form: { kind: "interface", netns: rigNetns, ports: ports(...all) } }),
      );
    await expect(publish(1, 2, 3)).rejects.toMatchObject({ code: "TENANT_QUOTA" });
    expect(await traces(rig)).toEqual([]);
    await publish(1);
    const [second = [], third = []] = ports(2, 3).map((port) => [{ ...port, ip: parseIp("10.1.0.5") }]);
    const ofDocker = (elsewhere: typeof second) => () =>
      rig.endpoints.assertPortQuota("publish ports", { network: "a-db", ports: third, elsewhere });
    expect(ofDocker([])).not.toThrow();
    expect(ofDocker(second)).toThrow("2 published ports per node");
  });
});

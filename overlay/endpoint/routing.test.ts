import { describe, expect, test } from "vitest";
import { parseCidr, parseIp, parseMac } from "../../base/addr/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { detachEndpoint } from "../../test/fixtures/detach-endpoint.ts";
import { hostInterfaceName } from "../entry/ownership.ts";
import { attachEndpoint } from "./attach.ts";
import { checkEndpoint } from "./check.ts";

import type { DefaultRoute } from "./routing.ts";
import type { AttachedEndpoint } from "./spec.ts";

const netns = "/run/netns/c1";

function setUp(): { host: MemoryKernel; container: MemoryKernel } {
  const host = new MemoryKernel();
  return { host, container: host.addNetns(netns) };
}

/** Attaches interface `ethN` of network 10.N.0.0/16. */
function attach(host: Kernel, n: number, defaultRoute?: DefaultRoute): Promise<AttachedEndpoint> {
  return attachEndpoint(host, {
    containerId: "c1",
    ifname: `eth${n}`,
    netns,
    hostIfname: hostInterfaceName("c1", `eth${n}`),
    mac: parseMac(`02:00:00:00:01:0${n}`),
    hostMac: parseMac(`02:00:00:00:02:0${n}`),
    mtu: 1450,
    addresses: [parseIp(`10.${n}.0.5`), parseIp(`fd00:${n}::5`)],
    pools: [parseCidr(`10.${n}.0.0/16`), parseCidr(`fd00:${n}::/64`)],
    ...(defaultRoute && { defaultRoute }),
  });
}

/** Which interface a packet leaves by: the most specific route of the main table, then the lowest metric. */
async function routeTo(container: Kernel, destination: string): Promise<string> {
  const links = new Map((await container.links()).map(({ index, name }) => [index, name]));
  const { linkIndex = 0 } = await container.routeTo(parseIp(destination));
  return links.get(linkIndex) ?? "none";
}

describe("a further interface", () => {
  test("leaves the default route and has routes to its own pools", async () => {
    const { host, container } = setUp();
    await attach(host, 0);
    await attach(host, 1);
    expect(await routeTo(container, "192.0.2.1")).toBe("eth0");
    expect(await routeTo(container, "2001:db8::1")).toBe("eth0");
    expect(await routeTo(container, "10.1.200.1")).toBe("eth1");
    expect(await routeTo(container, "fd00:1::99")).toBe("eth1");
  });

  test("takes over when the first one is gone; both pass their checks before that", async () => {
    const { host, container } = setUp();
    const first = await attach(host, 0);
    const second = await attach(host, 1);
    await checkEndpoint(host, first);
    await checkEndpoint(host, second);
    await detachEndpoint(host, first);
    expect(await routeTo(container, "192.0.2.1")).toBe("eth1");
    await checkEndpoint(host, second);
  });

  test("leaves the default route of another plugin", async () => {
    const { host, container } = setUp();
    await container.apply([
      { op: "link.create", link: { kind: "bridge", name: "cni0", up: true } },
      { op: "address.put", link: "cni0", ip: parseIp("192.0.2.5"), prefix: 24 },
      {
        op: "route.put",
        route: {
          to: parseCidr("0.0.0.0/0"),
          via: parseIp("192.0.2.1"),
          link: "cni0",
          type: "unicast",
          protocol: 3,
          table: 254,
        },
      },
    ]);
    await attach(host, 0);
    expect(await routeTo(container, "198.51.100.1")).toBe("cni0");
    expect(await routeTo(container, "10.0.7.7")).toBe("eth0");
  });

  test("sends replies from its own addresses", async () => {
    const { host, container } = setUp();
    await attach(host, 0);
    expect(await container.rules(4)).toEqual(await new MemoryKernel().rules(4));
    const { routing } = await attach(host, 1);
    expect(routing?.rules.map(({ from }) => from)).toEqual(["10.1.0.5/32", "fd00:1::5/128"]);
    const tables = new Set(routing?.rules.map(({ table }) => table));
    const byTable = (await container.routes()).filter(({ table }) => tables.has(table));
    expect(byTable.map(({ to }) => to)).toEqual(["0.0.0.0/0", "::/0"]);
  });
});

describe("an interface that must have the default route", () => {
  test("has it until it is removed, and the first one stays reachable", async () => {
    const { host, container } = setUp();
    const before = await container.rules(4);
    const first = await attach(host, 0);
    const second = await attach(host, 1, "always");
    expect(await routeTo(container, "192.0.2.1")).toBe("eth1");
    expect((await container.rules(4)).map(({ from }) => from)).toEqual(
      expect.arrayContaining(["10.0.0.5/32", "10.1.0.5/32"]),
    );
    await checkEndpoint(host, first);
    const third = await attach(host, 2, "always");
    expect(await routeTo(container, "192.0.2.1")).toBe("eth2");
    await detachEndpoint(host, third);
    await detachEndpoint(host, second);
    expect(await routeTo(container, "192.0.2.1")).toBe("eth0");
    expect(await container.rules(4)).toEqual(before);
  });
});

test("an interface that must not have the default route has none, even if it is the only one", async () => {
  const { host, container } = setUp();
  await attach(host, 0, "never");
  await expect(container.routeTo(parseIp("192.0.2.1"))).rejects.toThrow();
  expect(await routeTo(container, "10.0.7.7")).toBe("eth0");
});

test("a repeated attachment keeps its routes", async () => {
  const { host, container } = setUp();
  const first = await attach(host, 0);
  await attach(host, 1);
  const again = await attachEndpoint(host, first);
  expect(again).toEqual(first);
  expect(await routeTo(container, "192.0.2.1")).toBe("eth0");
});

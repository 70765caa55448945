import { describe, expect, test, vi } from "vitest";
import { parseIp, parseMac } from "../../base/addr/index.ts";
import type { Kernel, KernelOperation } from "../../kernel/index.ts";
import { refusal } from "../../kernel/refusal.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { detachEndpoint } from "../../test/fixtures/detach-endpoint.ts";
import { endpointSpec } from "../../test/fixtures/overlay-nodes.ts";
import { endpointAlias, hostInterfaceName, peerInterfaceName } from "../entry/ownership.ts";
import { entryText } from "../entry/table-entry.ts";
import { kernelEntries } from "../observed/kernel-entries.ts";
import { attachEndpoint } from "./attach.ts";
import { checkEndpoint } from "./check.ts";
import { withdrawEndpoint } from "./detach.ts";
import { putSetting } from "./settings.ts";
import type { EndpointSpec } from "./spec.ts";

const netns = "/run/netns/c1";
const hostIfname = hostInterfaceName("c1", "eth0");
const spec = endpointSpec("c1", "10.1.0.5", "fd00::5");

function setUp(): { host: MemoryKernel; container: MemoryKernel } {
  const host = new MemoryKernel();
  return { host, container: host.addNetns(netns) };
}

/** Describes everything in a namespace as text. */
async function stateOf(kernel: Kernel): Promise<string[]> {
  const links = await kernel.links();
  const addresses = await kernel.addresses();
  const routes = await kernel.routes({ table: 254 });
  const neighbours = await kernel.neighbours();
  const entries = kernelEntries({ links, addresses, routes, neighbours, fdb: [] });
  return [...links.map((link) => `link ${link.name} mtu ${link.mtu}`), ...[...entries].map(entryText)].sort();
}

describe("attachEndpoint", () => {
  test("programs the host and the container", async () => {
    const { host, container } = setUp();
    await attachEndpoint(host, spec);
    expect((await stateOf(host)).filter((text) => text.includes(hostIfname))).toEqual([
      `address fe80::1/64 dev ${hostIfname}`,
      `link ${hostIfname} mtu 1450`,
      `route 10.1.0.5/32 dev ${hostIfname} proto 72 scope link metric 0`,
      `route fd00::5/128 dev ${hostIfname} proto 72 scope global metric 1024`,
      `route fe80::/64 dev ${hostIfname} proto 2 scope global metric 256`,
    ]);
    expect(await stateOf(container)).toEqual(
      expect.arrayContaining([
        "address 10.1.0.5/32 dev eth0",
        "address fd00::5/128 dev eth0",
        "link eth0 mtu 1450",
        "neigh 169.254.1.1 dev eth0 lladdr 02:00:00:00:aa:02 permanent",
        "neigh fe80::1 dev eth0 lladdr 02:00:00:00:aa:02 permanent",
        "route 169.254.1.1/32 dev eth0 proto 3 scope link metric 0",
        "route 0.0.0.0/0 via 169.254.1.1 dev eth0 proto 3 scope global metric 0 onlink",
        "route ::/0 via fe80::1 dev eth0 proto 3 scope global metric 1024",
      ]),
    );
  });

  test("brings the container's loopback up, with IPv6", async () => {
    const { host, container } = setUp();
    await container.apply([
      { op: "link.change", link: "lo", change: { up: false } },
      putSetting("lo", "ipv6/disable_ipv6", 1),
    ]);
    await attachEndpoint(host, spec);
    expect(await container.link("lo")).toMatchObject({ up: true, settings: { "ipv6/disable_ipv6": 0 } });
  });

  test("repeats the host's side if another program has turned IPv6 off meanwhile", async () => {
    const { host } = setUp();
    const apply = host.apply.bind(host);
    const spy = vi.spyOn(host, "apply").mockImplementation(async (operations) => {
      if (!operations.some(({ op }) => op === "address.put")) return apply(operations);
      spy.mockRestore();
      return operations.map(({ op }) =>
        op === "address.put" ? refusal("add an address", "EACCES") : undefined,
      );
    });
    await attachEndpoint(host, spec);
    expect(await stateOf(host)).toContain(`address fe80::1/64 dev ${hostIfname}`);
  });

  test("gives one gateway per family of the addresses", async () => {
    const attached = await attachEndpoint(setUp().host, spec);
    expect(attached.gateways).toEqual(["169.254.1.1", "fe80::1"]);
    expect(JSON.parse(JSON.stringify(attached))).toEqual(attached);
  });

  test("returns the same result and changes nothing when repeated", async () => {
    const { host, container } = setUp();
    const first = await attachEndpoint(host, spec);
    const before = [await host.links(), await stateOf(host), await stateOf(container)];
    expect(await attachEndpoint(host, spec)).toEqual(first);
    expect([await host.links(), await stateOf(host), await stateOf(container)]).toEqual(before);
  });

  test("recreates the pair when the other end moved to another namespace", async () => {
    const { host } = setUp();
    await attachEndpoint(host, spec);
    const other = host.addNetns("/run/netns/c2");
    await attachEndpoint(host, { ...spec, netns: "/run/netns/c2" });
    expect(await other.link("eth0")).toMatchObject({ mac: spec.mac, up: true });
    expect((await host.links()).filter((link) => link.name === hostIfname)).toHaveLength(1);
  });

  test("leaves nothing behind whichever step fails, unless the step is optional", async () => {
    const steps = await (async () => {
      const { host } = setUp();
      await attachEndpoint(host, spec);
      return host.applied;
    })();
    let optional = 0;
    for (let nth = 1; nth <= steps; nth++) {
      const { host, container } = setUp();
      const before = [await stateOf(host), await stateOf(container)];
      host.failAt(nth, "ENOMEM");
      const error = await attachEndpoint(host, spec).then(
        () => undefined,
        (reason: unknown) => reason,
      );
      if (error === undefined) {
        optional++;
        continue;
      }
      expect(error, `step ${nth}`).toMatchObject({ code: "OVERLAY_ATTACH_FAILED" });
      expect([await stateOf(host), await stateOf(container)], `step ${nth}`).toEqual(before);
    }
    // How long the host keeps a neighbour, twice, and that the container announces its MAC: for each family.
    expect(optional).toBe(6);
    expect(steps).toBeGreaterThan(16);
  });

  describe("after a process that was killed before it could mark the link it had made", () => {
    async function incomplete(): Promise<ReturnType<typeof setUp>> {
      const hosts = setUp();
      const { hostIfname: name, hostMac: mac, mtu } = spec;
      const peer = { name: spec.ifname, mac: spec.mac, mtu, netns };
      await hosts.host.apply([{ op: "link.create", link: { kind: "veth", name, mac, mtu, peer } }]);
      return hosts;
    }

    test("recreates it", async () => {
      const { host } = await incomplete();
      await checkEndpoint(host, await attachEndpoint(host, spec));
    });

    test("detaches it", async () => {
      const { host, container } = await incomplete();
      await detachEndpoint(host, { hostIfname, addresses: [], netns });
      expect([await host.link(hostIfname), await container.link("eth0")]).toEqual([undefined, undefined]);
    });
  });

  test("refuses a host link that is not Heddle's and leaves it", async () => {
    const { host } = setUp();
    host.addDevice(hostIfname);
    const before = await stateOf(host);
    await expect(attachEndpoint(host, spec)).rejects.toMatchObject({ code: "OVERLAY_NAME_TAKEN" });
    expect(await stateOf(host)).toEqual(before);
  });

  test("disables IPv6 on the host end of an IPv4 endpoint", async () => {
    const { host } = setUp();
    await attachEndpoint(host, { ...spec, addresses: [parseIp("10.1.0.5")] });
    expect(await host.sysctl(["ipv6", "conf", hostIfname, "disable_ipv6"])).toBe("1");
  });
});

describe("withdrawEndpoint, followed by the deletion of the link", () => {
  test("leaves both namespaces as before attach, and succeeds again", async () => {
    const { host, container } = setUp();
    const before = [await stateOf(host), await stateOf(container)];
    await attachEndpoint(host, spec);
    await detachEndpoint(host, spec);
    await detachEndpoint(host, spec);
    expect([await stateOf(host), await stateOf(container)]).toEqual(before);
  });

  test("succeeds when the namespace is gone", async () => {
    const { host } = setUp();
    await attachEndpoint(host, spec);
    host.removeNetns(netns);
    await detachEndpoint(host, spec);
    expect(await host.link(hostIfname)).toBeUndefined();
  });

  test("withdraws the routes first and keeps those of another link", async () => {
    const { host } = setUp();
    await attachEndpoint(host, spec);
    const other = { ...spec, containerId: "c2", hostIfname: hostInterfaceName("c2", "eth0") };
    host.addNetns("/run/netns/c2");
    await attachEndpoint(host, { ...other, netns: "/run/netns/c2" });
    expect(await withdrawEndpoint(host, spec)).toBe((await host.link(hostIfname))?.index);
    expect((await stateOf(host)).filter((text) => text.startsWith("route 10.1.0.5/32"))).toEqual([
      `route 10.1.0.5/32 dev ${other.hostIfname} proto 72 scope link metric 0`,
    ]);
  });

  test("never touches a link that is not Heddle's", async () => {
    const { host } = setUp();
    host.addDevice(hostIfname);
    await detachEndpoint(host, spec);
    expect(await host.link(hostIfname)).toBeDefined();
  });
});

describe("checkEndpoint", () => {
  test("succeeds after attach", async () => {
    const { host } = setUp();
    await attachEndpoint(host, spec);
    await expect(checkEndpoint(host, spec)).resolves.toBeUndefined();
  });

  test("names each missing entry", async () => {
    const { host, container } = setUp();
    await attachEndpoint(host, spec);
    await host.apply([{ op: "link.change", link: hostIfname, change: { mtu: 1400 } }]);
    await container.apply([{ op: "address.delete", link: "eth0", ip: parseIp("10.1.0.5"), prefix: 32 }]);
    await expect(checkEndpoint(host, spec)).rejects.toMatchObject({
      code: "OVERLAY_ENDPOINT_DRIFT",
      details: {
        missing: [`host: link ${hostIfname} mtu 1450`, "container: address 10.1.0.5/32 dev eth0"],
      },
    });
  });

  test("allows what later plugins of a chain change: MAC, MTU, and the table of the routes", async () => {
    const { host, container } = setUp();
    await attachEndpoint(host, spec);
    const routes = (await container.routes({ table: 254 })).filter(({ protocol }) => protocol === 3);
    await container.apply([
      { op: "link.change", link: "eth0", change: { mac: parseMac("02:00:00:00:00:99"), mtu: 1400 } },
      ...["169.254.1.1", "fe80::1"].map((ip): KernelOperation => {
        return { op: "neighbour.delete", neighbour: { link: "eth0", ip: parseIp(ip), permanent: true } };
      }),
      ...routes.map(({ linkIndex: _, onlink: _onlink, ...route }): KernelOperation => {
        return { op: "route.put", route: { ...route, link: "eth0", table: 100 } };
      }),
      ...routes.map(({ linkIndex: _, ...route }): KernelOperation => {
        return { op: "route.delete", route: { ...route, link: "eth0" } };
      }),
    ]);
    await expect(checkEndpoint(host, spec)).resolves.toBeUndefined();
  });

  test("names the link when it is gone", async () => {
    const { host } = setUp();
    await expect(checkEndpoint(host, spec)).rejects.toMatchObject({
      details: { missing: [`host: link ${hostIfname}`, "container: link eth0"] },
    });
  });
});

describe("names", () => {
  test("fit into 15 characters and differ by container and interface", () => {
    const names = [
      hostInterfaceName("a", "eth0"),
      hostInterfaceName("a", "eth1"),
      hostInterfaceName("b", "eth0"),
    ];
    expect(new Set(names).size).toBe(3);
    for (const name of names) expect(name).toMatch(/^hd[0-9a-f]{12}$/);
  });

  test("keep the alias within the kernel's limit", () => {
    expect(endpointAlias("x".repeat(400), "eth0")).toHaveLength(255);
    expect(endpointAlias("abc", "eth0")).toBe("heddle:abc/eth0");
  });
});

describe("an endpoint that is handed over", () => {
  const peerIfname = peerInterfaceName(hostIfname);
  const gateways = [parseIp("169.254.1.2"), parseIp("fe80::2")];
  const handed: EndpointSpec = { ...spec, netns: "/not/visible/here", handover: { peerIfname, gateways } };

  test("has its gateways on the host end and a peer without addresses", async () => {
    const { host } = setUp();
    const attached = await attachEndpoint(host, handed);
    expect(attached.gateways).toEqual(gateways);
    const texts = await stateOf(host);
    expect(texts).toContain(`address 169.254.1.2/32 dev ${hostIfname}`);
    expect(texts).toContain(`address fe80::2/64 dev ${hostIfname}`);
    expect(texts).toContain(`route 10.1.0.5/32 dev ${hostIfname} proto 72 scope link metric 0`);
    expect(texts.filter((text) => text.includes(`dev ${peerIfname}`))).toEqual([]);
    expect((await host.link(peerIfname))?.mac).toBe(spec.mac);
    await expect(checkEndpoint(host, handed)).resolves.toBeUndefined();
  });

  test("keeps its pair when attached again, wherever the peer is", async () => {
    const { host, container } = setUp();
    await attachEndpoint(host, handed);
    const index = (await host.link(hostIfname))?.index;
    await host.apply([{ op: "link.change", link: peerIfname, change: { netns } }]);
    await attachEndpoint(host, handed);
    expect((await host.link(hostIfname))?.index).toBe(index);
    expect(await container.link(peerIfname)).toBeDefined();
  });

  test("is removed with its peer, also after the runtime returned the peer", async () => {
    const { host } = setUp();
    const before = await stateOf(host);
    await attachEndpoint(host, handed);
    await detachEndpoint(host, handed);
    expect(await stateOf(host)).toEqual(before);
  });
});

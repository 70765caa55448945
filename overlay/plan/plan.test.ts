import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parseCidr, parseIp, parseMac, parseVni } from "../../base/addr/index.ts";
import { describeOperation, type KernelOperation, spreadMetric } from "../../kernel/index.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { dualStackNetwork, endpointSpec } from "../../test/fixtures/overlay-nodes.ts";
import type { NodeDesired, RemoteNode } from "../desired.ts";
import { attachEndpoint } from "../endpoint/attach.ts";
import type { AttachedEndpoint } from "../endpoint/spec.ts";
import { observeSysctls, valuesBefore } from "../host/sysctls.ts";
import { type NodeObserved, observe } from "../observed/observed.ts";
import { PathCache } from "../observed/path-cache.ts";
import { designNode } from "./design.ts";
import { planNode } from "./plan.ts";

const near: RemoteNode = {
  name: "n2",
  underlay: [parseIp("192.0.2.2"), parseIp("2001:db8::2")],
  vtepMac: parseMac("02:00:00:00:02:00"),
  vxlanPort: 4789,
  zone: "z",
  prefixes: [
    { network: "web", cidr: parseCidr("10.1.2.0/26") },
    { network: "web", cidr: parseCidr("fd00:1:2::/122") },
  ],
};
const far: RemoteNode = {
  ...near,
  name: "n3",
  underlay: [parseIp("198.51.100.3")],
  vtepMac: parseMac("02:00:00:00:03:00"),
  prefixes: [
    { network: "web", cidr: parseCidr("10.1.3.0/26") },
    { network: "web", cidr: parseCidr("fd00:1:3::/122") },
  ],
};

function nodeWith(fields: Partial<NodeDesired>, backend: "auto" | "direct" | "vxlan" = "auto"): NodeDesired {
  return {
    self: {
      name: "n1",
      underlay: [parseIp("192.0.2.1"), parseIp("2001:db8::1")],
      vtepMac: parseMac("02:00:00:00:01:00"),
      vni: parseVni(7272),
      vxlanPort: 4789,
      zone: "z",
    },
    networks: [{ ...dualStackNetwork, backend }],
    remotes: [],
    endpoints: [],
    ...fields,
  };
}

/** A host with eth0 in 192.0.2.0/24 and 2001:db8::/64 and a default route. */
async function host({ hasIpv6 = true } = {}): Promise<MemoryKernel> {
  const kernel = new MemoryKernel({ hasIpv6 });
  kernel.addDevice("eth0", { mtu: 1500 });
  const route = { to: parseCidr("0.0.0.0/0"), type: "unicast", protocol: 3, table: 254 } as const;
  await kernel.apply([
    { op: "address.put", link: "eth0", ip: parseIp("192.0.2.1"), prefix: 24 },
    { op: "address.put", link: "eth0", ip: parseIp("2001:db8::1"), prefix: 64 },
    { op: "route.put", route: { ...route, via: parseIp("192.0.2.254"), link: "eth0" } },
  ]);
  return kernel;
}

/** `proven`: paths that need no tunnel, for example `4 n2 web`. */
async function see(
  kernel: MemoryKernel,
  desired: NodeDesired,
  proven: readonly string[] = [],
): Promise<NodeObserved> {
  const tables = await observe(kernel, desired, new PathCache(), new Set(proven));
  return { ...tables, sysctls: await observeSysctls(kernel), changed: new Set() };
}

async function planOn(
  kernel: MemoryKernel,
  desired: NodeDesired,
  proven: readonly string[] = [],
): Promise<readonly KernelOperation[]> {
  return planNode(desired, await see(kernel, desired, proven));
}

async function words(kernel: MemoryKernel, operations: readonly KernelOperation[]): Promise<string[]> {
  const names = new Map((await kernel.links()).map((link) => [link.index, link.name]));
  return operations.map((operation) => describeOperation(operation, (index) => names.get(index)));
}

function metric(to: string): number {
  return spreadMetric(parseCidr(to)) ?? 0;
}

async function done(kernel: MemoryKernel, operations: readonly KernelOperation[]): Promise<void> {
  expect((await kernel.apply(operations)).filter((error) => error !== undefined)).toEqual([]);
}

/** Describes all of Heddle's entries as text, independent of indexes. */
async function ours(kernel: MemoryKernel, desired: NodeDesired): Promise<string[]> {
  const observed = await see(kernel, desired);
  return [...observed.entries.keys(), ...observed.links.map((link) => link.name)].sort();
}

async function endpointOn(kernel: MemoryKernel, id: string, address: string): Promise<AttachedEndpoint> {
  kernel.addNetns(`/run/netns/${id}`);
  return attachEndpoint(kernel, endpointSpec(id, address));
}

describe("planNode", () => {
  test("routes to a proven node on the link directly and to another by VXLAN, neighbour and FDB before the route", async () => {
    const kernel = await host();
    const self = { ...nodeWith({}).self, blocks: ["10.1.1.1/32", "fd00:1:1::1/128"].map(parseCidr) };
    const operations = await planOn(kernel, nodeWith({ self, remotes: [far, near] }), [
      "4 n2 web",
      "6 n2 web",
    ]);
    expect(await words(kernel, operations)).toEqual([
      "sysctl -w net/ipv4/ip_forward=72",
      "sysctl -w net/ipv6/conf/all/forwarding=72",
      "sysctl -w net/ipv6/conf/lo/forwarding=0",
      "ip link add name heddle0 address 02:00:00:00:01:00 mtu 1450 alias heddle:vxlan type vxlan id 7272 dstport 4789 local 192.0.2.1 nolearning",
      "sysctl -w net/ipv6/conf/heddle0/disable_ipv6=0",
      "sysctl -w net/ipv4/conf/heddle0/rp_filter=2",
      "sysctl -w net/ipv6/conf/heddle0/accept_ra=0",
      "ip link set heddle0 up",
      "ip address replace 169.254.1.1/32 dev heddle0 scope 253",
      "ip neigh replace 192.0.2.2 lladdr 02:00:00:00:02:00 nud permanent dev heddle0",
      "ip neigh replace fe80::ff:fe00:200 lladdr 02:00:00:00:02:00 nud permanent dev heddle0",
      "ip neigh replace 198.51.100.3 lladdr 02:00:00:00:03:00 nud permanent dev heddle0",
      "ip neigh replace fe80::ff:fe00:300 lladdr 02:00:00:00:03:00 nud permanent dev heddle0",
      "bridge fdb replace 02:00:00:00:02:00 dev heddle0 dst 192.0.2.2 self permanent",
      "bridge fdb replace 02:00:00:00:03:00 dev heddle0 dst 198.51.100.3 self permanent",
      "ip route replace local 169.254.1.1/32 dev lo proto 72 table 255 metric 72",
      `ip route replace 10.1.2.0/26 via 192.0.2.2 dev eth0 proto 72 metric ${metric("10.1.2.0/26")}`,
      "ip -6 route replace fd00:1:2::/122 via 2001:db8::2 dev eth0 proto 72",
      `ip route replace 10.1.3.0/26 via 198.51.100.3 dev heddle0 proto 72 metric ${metric("10.1.3.0/26")} onlink`,
      "ip -6 route replace fd00:1:3::/122 via fe80::ff:fe00:300 dev heddle0 proto 72",
    ]);
  });

  test("gives no pool or own block a route that could affect the host's own traffic", async () => {
    const kernel = await host();
    const self = { ...nodeWith({}).self, blocks: [parseCidr("10.1.1.0/26")] };
    await done(kernel, await planOn(kernel, nodeWith({ self })));
    expect(await kernel.routes({ protocol: 72, table: 254 })).toEqual([]);
    for (const ip of ["10.1.200.1", "10.1.1.9"])
      expect(await kernel.routeTo(parseIp(ip))).toMatchObject({ via: "192.0.2.254" });
  });

  test("adds rules for the pools beside those of another program, and removes the refusing ones first", async () => {
    const kernel = await host();
    for (const family of [4, 6] as const)
      await done(kernel, [{ op: "rule.put", rule: { family, priority: 9000, table: 9, protocol: 3 } }]);
    const added = await planOn(kernel, nodeWith({}));
    expect((await words(kernel, added)).filter((line) => /727\d/.test(line))).toEqual([
      "ip route replace unreachable 10.1.0.0/16 proto 72 table 7272",
      "ip -6 route replace unreachable fd00:1::/32 proto 72 table 7272",
      "ip rule add priority 7272 from all to 10.1.0.0/16 table 254 suppress_prefixlength 15 protocol 72",
      "ip -6 rule add priority 7272 from all to fd00:1::/32 table 254 suppress_prefixlength 31 protocol 72",
      "ip rule add priority 7273 from 10.1.0.0/16 table 7272 protocol 72",
      "ip -6 rule add priority 7273 from fd00:1::/32 table 7272 protocol 72",
    ]);
    await done(kernel, added);
    const operations = await planOn(kernel, nodeWith({ networks: [] }));
    const rules = (await words(kernel, operations)).filter((line) => line.includes(" rule del "));
    expect(rules.map((line) => line.match(/priority \d+/)?.[0])).toEqual([
      "priority 7273",
      "priority 7273",
      "priority 7272",
      "priority 7272",
    ]);
    await done(kernel, operations);
    expect(await planOn(kernel, nodeWith({ networks: [] }))).toEqual([]);
  });

  test("moves the rule of a pool to the front with the node's first block, without a gap", async () => {
    const kernel = await host();
    await done(kernel, [{ op: "rule.put", rule: { family: 4, priority: 9000, table: 9, protocol: 3 } }]);
    const node = nodeWith({});
    await done(kernel, await planOn(kernel, node));
    const self = { ...node.self, blocks: [parseCidr("10.1.1.0/26")] };
    const lines = await words(kernel, await planOn(kernel, { ...node, self }));
    expect(lines.flatMap((line) => line.match(/rule \w+ priority \d+ from all to \S+/) ?? [])).toEqual([
      "rule add priority 7271 from all to 10.1.0.0/16",
      "rule del priority 7272 from all to 10.1.0.0/16",
    ]);
  });

  test("plans nothing the second time", async () => {
    const kernel = await host();
    const desired = nodeWith({
      remotes: [near, far],
      endpoints: [await endpointOn(kernel, "c1", "10.1.1.5")],
    });
    await done(kernel, await planOn(kernel, desired));
    expect(await planOn(kernel, desired)).toEqual([]);
  });

  test("has no VXLAN device while every network is direct", async () => {
    const kernel = await host();
    const lines = await words(kernel, await planOn(kernel, nodeWith({ remotes: [near] }, "direct")));
    expect(lines.filter((line) => line.includes("heddle0"))).toEqual([]);
  });

  test("changes only one route per block when a path is proven or lost, and keeps the host's own source", async () => {
    const kernel = await host();
    const self = { ...nodeWith({}).self, fabric: [parseIp("10.1.1.0"), parseIp("fd00:1:1::")] };
    const desired = nodeWith({ self, remotes: [near] });
    await done(kernel, await planOn(kernel, desired));
    const via4 = `metric ${metric("10.1.2.0/26")}`;
    const via6 = "fd00:1:1:: proto 72";
    const proven = await planOn(kernel, desired, ["4 n2 web", "6 n2 web"]);
    expect(await words(kernel, proven)).toEqual([
      `ip route replace 10.1.2.0/26 via 192.0.2.2 dev eth0 src 10.1.1.0 proto 72 ${via4}`,
      `ip -6 route replace fd00:1:2::/122 via 2001:db8::2 dev eth0 src ${via6}`,
    ]);
    await done(kernel, proven);
    expect(await words(kernel, await planOn(kernel, desired, ["6 n2 web"]))).toEqual([
      `ip route replace 10.1.2.0/26 via 192.0.2.2 dev heddle0 src 10.1.1.0 proto 72 ${via4} onlink`,
    ]);
  });

  test("lets the prober check nodes on a common link, and only those", async () => {
    const kernel = await host();
    const candidates = async (backend: "auto" | "vxlan" | "direct") => {
      const blocks = [parseCidr("10.1.1.64/26")];
      const self = { ...nodeWith({}).self, blocks, fabric: [parseIp("10.1.1.0"), parseIp("fd00:1:1::")] };
      const desired = nodeWith({ self, remotes: [far, near] }, backend);
      return designNode(desired, await see(kernel, desired)).candidates;
    };
    const hop = { node: "n2", network: "web", link: "eth0", tunnelHop: "192.0.2.2" };
    expect(await candidates("auto")).toEqual([
      { ...hop, family: 4, source: "10.1.1.64", via: "192.0.2.2" },
      { ...hop, family: 6, source: "fd00:1:1::", via: "2001:db8::2" },
    ]);
    expect(await candidates("vxlan")).toEqual([]);
    expect(await candidates("direct")).toEqual([]);
  });

  test("uses the direct path without proof where there is no tunnel", async () => {
    const kernel = await host();
    const other = { ...near, vxlanPort: 4790 };
    const lines = await words(kernel, await planOn(kernel, nodeWith({ remotes: [other] })));
    expect(lines.join()).toContain("10.1.2.0/26 via 192.0.2.2 dev eth0");
  });

  test("removes a leaving node's route first, then FDB and neighbour", async () => {
    const kernel = await host();
    await done(kernel, await planOn(kernel, nodeWith({ remotes: [far, { ...near, name: "n4" }] }, "vxlan")));
    const operations = await planOn(kernel, nodeWith({ remotes: [{ ...near, name: "n4" }] }, "vxlan"));
    expect(await words(kernel, operations)).toEqual([
      `ip route del 10.1.3.0/26 via 198.51.100.3 dev heddle0 proto 72 metric ${metric("10.1.3.0/26")} onlink`,
      "ip -6 route del fd00:1:3::/122 via fe80::ff:fe00:300 dev heddle0 proto 72",
      "bridge fdb del 02:00:00:00:03:00 dev heddle0 dst 198.51.100.3 self",
      "ip neigh del 198.51.100.3 dev heddle0",
      "ip neigh del fe80::ff:fe00:300 dev heddle0",
    ]);
  });

  test("moves routes to their new path before deleting the device", async () => {
    const kernel = await host();
    await done(kernel, await planOn(kernel, nodeWith({ remotes: [near] }, "vxlan")));
    const operations = await planOn(kernel, nodeWith({ remotes: [near] }, "direct"));
    expect(await words(kernel, operations)).toEqual([
      `ip route replace 10.1.2.0/26 via 192.0.2.2 dev eth0 proto 72 metric ${metric("10.1.2.0/26")}`,
      "ip -6 route replace fd00:1:2::/122 via 2001:db8::2 dev eth0 proto 72",
      "ip link del heddle0",
    ]);
  });

  test.each<[string, Partial<NodeDesired["self"]>]>([
    ["VNI", { vni: parseVni(7) }],
    ["port", { vxlanPort: 4790 }],
    ["family of the local address", { underlay: [parseIp("2001:db8::1")] }],
  ])("recreates the device, with its entries, when its %s differs", async (_what, change) => {
    const kernel = await host();
    const underlay = [parseIp("198.51.100.3"), parseIp("2001:db8::3")];
    const remote = { ...far, underlay, vxlanPort: change.vxlanPort ?? 4789 };
    const before = nodeWith({ remotes: [far] });
    await done(kernel, await planOn(kernel, before));
    const after = { ...before, remotes: [remote], self: { ...before.self, ...change } };
    const operations = await planOn(kernel, after);
    expect((await words(kernel, operations))[0]).toBe("ip link del heddle0");
    await done(kernel, operations);
    expect(await planOn(kernel, after)).toEqual([]);
    expect(await ours(kernel, after)).toContain("fdb heddle0 02:00:00:00:03:00");
  });

  test.each<[string, Partial<NodeDesired["self"]>, string]>([
    ["underlay address", { underlay: [parseIp("192.0.2.9")] }, "type vxlan local 192.0.2.9"],
    [
      "MAC",
      { vtepMac: parseMac("02:00:00:00:01:99") },
      'address 02:00:00:00:01:99 mtu 1450 alias "heddle:vxlan" up',
    ],
  ])("keeps the device and all of its entries when the node's %s changes", async (_what, change, words_) => {
    const kernel = await host();
    const before = nodeWith({ remotes: [far, near] });
    await done(kernel, await planOn(kernel, before));
    const after = { ...before, self: { ...before.self, ...change } };
    const operations = await planOn(kernel, after);
    expect(await words(kernel, operations)).toEqual([`ip link set heddle0 ${words_}`]);
    await done(kernel, operations);
    expect(await planOn(kernel, after)).toEqual([]);
  });

  test("gives the device the node's own addresses, from which the host itself sends", async () => {
    const kernel = await host();
    const plain = nodeWith({ remotes: [far] });
    await done(kernel, await planOn(kernel, plain));
    const withFabric = (...fabric: string[]): NodeDesired => {
      return { ...plain, self: { ...plain.self, fabric: fabric.map(parseIp) } };
    };
    const operations = await planOn(kernel, withFabric("10.1.1.0", "fd00:1:1::"));
    expect(await words(kernel, operations)).toEqual([
      "ip address replace 10.1.1.0/32 dev heddle0",
      "ip address replace fd00:1:1::/128 dev heddle0 nodad",
      `ip route replace 10.1.3.0/26 via 198.51.100.3 dev heddle0 src 10.1.1.0 proto 72 metric ${metric("10.1.3.0/26")} onlink`,
      "ip -6 route replace fd00:1:3::/122 via fe80::ff:fe00:300 dev heddle0 src fd00:1:1:: proto 72",
    ]);
    await done(kernel, operations);
    expect(await planOn(kernel, withFabric("10.1.1.0", "fd00:1:1::"))).toEqual([]);
    await done(kernel, await planOn(kernel, withFabric("10.1.1.64")));
    expect(await planOn(kernel, withFabric("10.1.1.64"))).toEqual([]);
    expect(await ours(kernel, plain)).not.toContain("address heddle0 10.1.1.0/32");
    await done(kernel, await planOn(kernel, plain));
    expect(await planOn(kernel, plain)).toEqual([]);
  });

  test("changes the device's MTU in place", async () => {
    const kernel = await host();
    const desired = nodeWith({ remotes: [far] });
    await done(kernel, await planOn(kernel, desired));
    await kernel.apply([{ op: "link.change", link: "eth0", change: { mtu: 9000 } }]);
    expect(await words(kernel, await planOn(kernel, desired))).toEqual([
      'ip link set heddle0 address 02:00:00:00:01:00 mtu 8950 alias "heddle:vxlan" up',
    ]);
  });

  test("never changes a foreign device named heddle0, and reports it", async () => {
    const kernel = await host();
    kernel.addDevice("heddle0");
    const desired = nodeWith({ remotes: [near, far] });
    const operations = await planOn(kernel, desired);
    expect((await words(kernel, operations)).filter((line) => line.includes("heddle0"))).toEqual([]);
    expect(designNode(desired, await see(kernel, desired)).problems).toMatchObject([
      { what: "link heddle0", code: "OVERLAY_NAME_TAKEN" },
    ]);
  });

  test("reports a node off the link that only direct may reach", async () => {
    const kernel = await host();
    const desired = nodeWith({ remotes: [far] }, "direct");
    const { problems } = designNode(desired, await see(kernel, desired));
    expect(problems.map(({ what, code }) => `${what} ${code}`)).toEqual([
      "node n3 OVERLAY_REMOTE_UNREACHABLE",
      "node n3 OVERLAY_REMOTE_UNREACHABLE",
    ]);
  });

  test("never replaces a route that is not Heddle's", async () => {
    const kernel = await host();
    const route = { to: parseCidr("10.1.2.0/26"), type: "blackhole", protocol: 4, table: 254 } as const;
    await kernel.apply([{ op: "route.put", route }]);
    const desired = nodeWith({ remotes: [near] });
    expect((await words(kernel, await planOn(kernel, desired))).join()).not.toContain("10.1.2.0/26");
    expect(designNode(desired, await see(kernel, desired)).problems).toMatchObject([
      { what: "node n2", code: "OVERLAY_ROW_CONFLICT" },
    ]);
  });

  test("gives an entry that two nodes request to the first by name, in any order", async () => {
    const kernel = await host();
    const duplicate = { ...near, name: "n9", underlay: [parseIp("192.0.2.9"), parseIp("2001:db8::9")] };
    const one = await words(kernel, await planOn(kernel, nodeWith({ remotes: [near, duplicate] }, "direct")));
    const other = nodeWith({ remotes: [duplicate, near] }, "direct");
    expect(await words(kernel, await planOn(kernel, other))).toEqual(one);
    expect(one).toContain(
      `ip route replace 10.1.2.0/26 via 192.0.2.2 dev eth0 proto 72 metric ${metric("10.1.2.0/26")}`,
    );
  });

  test("restores an endpoint's host entries and link state", async () => {
    const kernel = await host();
    const endpoint = await endpointOn(kernel, "c1", "10.1.1.5");
    const desired = nodeWith({ endpoints: [endpoint] });
    await done(kernel, await planOn(kernel, desired));
    const link = endpoint.hostIfname;
    await kernel.apply([{ op: "link.change", link, change: { up: false, mtu: 1300 } }]);
    expect(await words(kernel, await planOn(kernel, desired))).toEqual([
      `ip link set ${link} address 02:00:00:00:aa:02 mtu 1450 up`,
      `ip route replace 10.1.1.5/32 dev ${link} proto 72`,
    ]);
  });

  test("takes a routed endpoint out of another program's bridge", async () => {
    const kernel = await host();
    const endpoint = await endpointOn(kernel, "c1", "10.1.1.5");
    const desired = nodeWith({ endpoints: [endpoint] });
    await done(kernel, await planOn(kernel, desired));
    const link = endpoint.hostIfname;
    await done(kernel, [
      { op: "link.create", link: { kind: "bridge", name: "br9" } },
      { op: "link.change", link, change: { masterIndex: "br9" } },
    ]);
    await done(kernel, await planOn(kernel, desired));
    expect((await kernel.link(link))?.masterIndex).toBeUndefined();
  });

  test("deletes host ends that no endpoint claims, but not spared ones", async () => {
    const kernel = await host();
    const endpoint = await endpointOn(kernel, "c1", "10.1.1.5");
    const desired = nodeWith({});
    await done(kernel, await planOn(kernel, nodeWith({ endpoints: [endpoint] })));
    const observed = await see(kernel, desired);
    expect(planNode(desired, observed, new Set([endpoint.hostIfname]))).toEqual([]);
    expect((await words(kernel, planNode(desired, observed))).at(-1)).toBe(
      `ip link del ${endpoint.hostIfname}`,
    );
  });

  test("keeps router advertisements on the underlay when it turns IPv6 forwarding on, and loosens rp_filter", async () => {
    const kernel = await host();
    await kernel.apply([
      { op: "sysctl.put", path: ["ipv6", "conf", "eth0", "accept_ra"], value: "1" },
      { op: "sysctl.put", path: ["ipv4", "conf", "all", "rp_filter"], value: "1" },
    ]);
    const lines = await words(kernel, await planOn(kernel, nodeWith({})));
    expect(lines.slice(0, 5)).toEqual([
      "sysctl -w net/ipv4/conf/eth0/rp_filter=2",
      "sysctl -w net/ipv6/conf/eth0/accept_ra=2",
      "sysctl -w net/ipv4/ip_forward=72",
      "sysctl -w net/ipv6/conf/all/forwarding=72",
      "sysctl -w net/ipv6/conf/lo/forwarding=0",
    ]);
  });

  test.each([
    ["heddlewg0123abc", false],
    ["heddlepr0123abc", false],
    ["hd0123456789ab", false],
    ["hp0123456789ab", false],
    ["hdbr0123456789", false],
    ["hdvx0123456789", false],
    ["hdpeers", false],
    ["hdprobe", true],
  ])("does not take %s for a link of the host while it has no alias", async (name, up) => {
    const kernel = await host();
    for (const each of [name, "hdmi0"]) {
      kernel.addDevice(each, { up });
      await done(kernel, [{ op: "sysctl.put", path: ["ipv6", "conf", each, "accept_ra"], value: "1" }]);
    }
    const lines = await words(kernel, await planOn(kernel, nodeWith({})));
    expect(lines.filter((line) => line.includes(name))).toEqual([]);
    expect(lines).toContain("sysctl -w net/ipv6/conf/hdmi0/accept_ra=2");
    const saved = valuesBefore(["ipv6", "conf", name, "accept_ra"], await see(kernel, nodeWith({})));
    expect(saved).toEqual([]);
  });

  test("skips IPv6 on a kernel without it, and programs all of IPv4", async () => {
    const kernel = await host({ hasIpv6: false });
    const self = { ...nodeWith({}).self, fabric: [parseIp("10.1.1.0"), parseIp("fd00:1:1::")] };
    const endpoints = [await endpointOn(kernel, "c1", "10.1.1.5")];
    const desired = nodeWith({ self, remotes: [near, far], endpoints });
    const operations = await planOn(kernel, desired);
    expect((await words(kernel, operations)).join("\n")).not.toMatch(/ -6 |ipv6|fe80|fd00/);
    await done(kernel, operations);
    expect(await planOn(kernel, desired)).toEqual([]);
    expect(await kernel.routeTo(parseIp("10.1.3.1"))).toMatchObject({ via: "198.51.100.3" });
  });

  test("routes IPv4 blocks of a node without IPv4 underlay over an IPv6 next hop", async () => {
    const kernel = await host();
    const six = { ...far, underlay: [parseIp("2001:db8:9::3")] };
    const self = { ...nodeWith({}).self, underlay: [parseIp("2001:db8::1")] };
    await kernel.apply([
      {
        op: "route.put",
        route: {
          to: parseCidr("::/0"),
          type: "unicast",
          via: parseIp("2001:db8::ffff"),
          link: "eth0",
          protocol: 3,
          table: 254,
        },
      },
    ]);
    const lines = await words(kernel, await planOn(kernel, nodeWith({ self, remotes: [six] })));
    expect(lines).toContain(
      `ip route replace 10.1.3.0/26 via inet6 fe80::ff:fe00:300 dev heddle0 proto 72 metric ${metric("10.1.3.0/26")} onlink`,
    );
    expect(lines.find((line) => line.includes("type vxlan"))).toContain("mtu 1430");
  });
});

describe("planNode, with a bridge that no container uses", () => {
  test("deletes it, unless a container is being attached, which may become its port", async () => {
    const kernel = await host();
    const mac = parseMac("02:00:00:00:00:07");
    await kernel.apply([
      { op: "link.create", link: { kind: "bridge", name: "hdbr1", mac, alias: "heddle:bridge lan" } },
    ]);
    const desired = nodeWith({});
    const observed = await see(kernel, desired);
    const deletions = (spared: readonly string[]) =>
      planNode(desired, observed, new Set(spared)).filter(({ op }) => op === "link.delete");
    expect(deletions(["hd0123456789ab"])).toEqual([]);
    expect(deletions([])).toHaveLength(1);
  });
});

describe("planNode, from any earlier state", () => {
  const addresses = [
    "10.1.2.0/26",
    "10.1.3.0/26",
    "10.1.9.0/26",
    "fd00:1:2::/122",
    "203.0.113.0/24",
  ] as const;
  const noise = fc.record({
    to: fc.constantFrom(...addresses).map(parseCidr),
    protocol: fc.constantFrom(3, 4, 72),
    type: fc.constantFrom("unreachable" as const, "blackhole" as const),
    metric: fc.constantFrom(5, 72_000),
  });
  const remoteSets = fc.subarray([near, far, { ...far, name: "n5", underlay: [parseIp("198.51.100.5")] }]);
  const choices = fc.constantFrom("auto" as const, "direct" as const, "vxlan" as const);

  test("converges in one pass and leaves foreign entries", async () => {
    const states = fc.record({
      before: remoteSets,
      now: remoteSets,
      was: choices,
      is: choices,
      noise: fc.array(noise),
    });
    await fc.assert(
      fc.property(states, async ({ before, now, was, is, noise }) => {
        const kernel = await host();
        await done(kernel, await planOn(kernel, nodeWith({ remotes: before }, was)));
        await kernel.apply(noise.map((route) => ({ op: "route.put", route: { ...route, table: 254 } })));
        // Linux keeps a local route for the gateway's address on Heddle's device.
        const isForeign = ({ protocol, to }: { protocol: number; to: string }) =>
          protocol !== 72 && to !== "169.254.1.1/32";
        const foreign = (await kernel.routes()).filter(isForeign);
        const desired = nodeWith({ remotes: now }, is);
        await done(kernel, await planOn(kernel, desired));
        expect(await planOn(kernel, desired)).toEqual([]);
        expect((await kernel.routes()).filter(isForeign)).toEqual(expect.arrayContaining(foreign));
      }),
      { numRuns: 200 },
    );
  });

  test("produces the same entries in whatever order nodes join and leave", async () => {
    const all = [near, far, { ...near, name: "n6", prefixes: [], vtepMac: parseMac("02:00:00:00:06:00") }];
    const goal = nodeWith({ remotes: all }, "vxlan");
    const straight = await host();
    await done(straight, await planOn(straight, goal));
    await fc.assert(
      fc.property(fc.array(fc.subarray(all), { maxLength: 4 }), async (steps) => {
        const kernel = await host();
        for (const remotes of [...steps, all.toReversed()]) {
          await done(kernel, await planOn(kernel, nodeWith({ remotes }, "vxlan")));
        }
        expect(await ours(kernel, goal)).toEqual(await ours(straight, goal));
      }),
      { numRuns: 100 },
    );
  });
});

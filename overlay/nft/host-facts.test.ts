import { expect, test } from "vitest";
import { parseCidr, parseIp, parseMac, parseVni } from "../../base/addr/index.ts";
import { applyAll, type KernelOperation, type Link } from "../../kernel/index.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { canonicalTable } from "../../test/fixtures/nft-objects.ts";
import type { NodeDesired, RemoteNode } from "../desired.ts";
import { observe } from "../observed/observed.ts";
import { PathCache } from "../observed/path-cache.ts";
import { hostBridges, hostFacts } from "./host-facts.ts";
import { nodeTable } from "./ruleset.ts";

const pool = parseCidr("10.1.0.0/16");
const node = (ip: string): RemoteNode => ({
  name: ip,
  underlay: [parseIp(ip)],
  vtepMac: parseMac("02:00:00:00:01:00"),
  vxlanPort: 4789,
  zone: "z",
  prefixes: [{ network: "web", cidr: parseCidr(`10.1.${ip.split(".")[3]}.0/26`) }],
});
const route = (to: string, metric: number): KernelOperation => ({
  op: "route.put",
  route: {
    to: parseCidr(to),
    type: "unicast",
    link: "wan",
    via: parseIp("203.0.113.1"),
    protocol: 3,
    table: 254,
    metric,
  },
});

async function inputOf(remotes: readonly string[], ...routes: readonly KernelOperation[]) {
  const kernel = new MemoryKernel();
  for (const [link, ip] of Object.entries({ eth0: "192.0.2.1", eth1: "192.0.2.100", wan: "203.0.113.9" })) {
    kernel.addDevice(link);
    await applyAll(kernel, [{ op: "address.put", link, ip: parseIp(ip), prefix: 24 }]);
  }
  await applyAll(kernel, [route("0.0.0.0/0", 0), ...routes]);
  const desired: NodeDesired = {
    self: { ...node("192.0.2.1"), vni: parseVni(7272) },
    networks: [{ name: "web", pools: [pool], backend: "auto", masquerade: true, policy: "isolated" }],
    remotes: remotes.map(node),
    endpoints: [],
  };
  return { ...desired, ...hostFacts(desired, await observe(kernel, desired, new PathCache())) };
}

test("the links in the subnet of another node are shared", async () => {
  expect((await inputOf(["192.0.2.2", "198.51.100.3"])).sharedLinks).toEqual(["eth0", "eth1"]);
});

test("no link is shared when all nodes are behind a router", async () => {
  expect((await inputOf(["198.51.100.3"])).sharedLinks).toEqual([]);
});

test("a pool is routed by a route of the host inside it, not by one around it or one that BIRD learned", async () => {
  expect((await inputOf([], route("10.1.200.0/24", 0))).routedPools).toEqual([pool]);
  expect((await inputOf([], route("10.0.0.0/8", 0), route("10.1.200.0/24", 5000))).routedPools).toEqual([]);
});

test("further nodes do not change the table", async () => {
  const few = await inputOf(["192.0.2.2"]);
  const more = await inputOf(["192.0.2.2", "192.0.2.4", "198.51.100.3"]);
  expect(canonicalTable(nodeTable(more))).toBe(canonicalTable(nodeTable(few)));
});

test("a bridge belongs to the host unless it leads to other machines", () => {
  const names = ["docker0", "virbr0", "lan", "underlay", "default", "to-node"];
  const indexOf = (name: string) => names.indexOf(name) + 1;
  const link = { mtu: 1500, up: true };
  const bridges = names.map(
    (name): Link => ({ ...link, name, index: indexOf(name), detail: { kind: "bridge" } }),
  );
  const ports = Object.entries({ docker0: "netkit", virbr0: "tun", lan: "vlan" }).map(
    ([bridge, type], at): Link => ({
      ...link,
      name: type,
      index: 20 + at,
      masterIndex: indexOf(bridge),
      detail: { kind: "other", type },
    }),
  );
  const toOutside = {
    to: parseCidr("::/0"),
    type: "unicast",
    protocol: 3,
    table: 254,
    linkIndex: indexOf("default"),
  } as const;
  const found = hostBridges(
    { ...node(`172.16.${indexOf("underlay")}.1`), vni: parseVni(7272) },
    {
      links: [...bridges, ...ports],
      addresses: bridges.map(({ index }) => ({
        linkIndex: index,
        ip: parseIp(`172.16.${index}.1`),
        prefix: 24,
        scope: 0,
      })),
      paths: new Map([[parseIp("192.0.2.2"), { linkIndex: indexOf("to-node") }]]),
      hostRouting: { routes: [toOutside], familiesWithRules: [] },
      foreign: new Map(),
    },
  );
  expect(found).toEqual([
    { link: "docker0", subnet: "172.16.1.0/24" },
    { link: "virbr0", subnet: "172.16.2.0/24" },
  ]);
});

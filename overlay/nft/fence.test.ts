/** The rules of the fence in a real kernel. This process is the node, and each of its links leads to a namespace. */
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openKernel } from "../../kernel/index.ts";
import { canonicalTable, replaceTable } from "../../test/fixtures/nft-objects.ts";
import { run } from "../../test/lab/command.ts";
import { Datagrams } from "../../test/lab/datagrams.ts";
import { requireSandbox } from "../../test/world.ts";
import { vxlanDevice, wireguardPeersLink } from "../entry/ownership.ts";
import { fenceForwardRules, fenceOutputRules, frameFence, leaseElements, leaseSet } from "./fence.ts";
import { refusalChains } from "./refusals.ts";
import { chain } from "./syntax.ts";

requireSandbox();

const links = {
  masqueraded: "hd1",
  routed: "hd2",
  outside: "eth0",
  neighbour: "eth1",
  tunnel: vxlanDevice,
  peer: wireguardPeersLink,
  otherNode: "eth2",
  docker: "docker0",
};
type Place = keyof typeof links;
const numberOf = (place: Place) => Object.keys(links).indexOf(place);
const addressesOf = (place: Place, host = 2) => [
  `10.5.${numberOf(place)}.${host}`,
  `fd05:${numberOf(place)}::${host}`,
];
const rangesOf = (family: 4 | 6, ...places: Place[]) =>
  places
    .map((place) => (family === 4 ? `10.5.${numberOf(place)}.0/24` : `fd05:${numberOf(place)}::/64`))
    .join();
const netnsOf = (name: string) => ({ netns: name === "node" ? "/proc/self/ns/net" : `/run/netns/${name}` });
const nft = (...args: string[]) => run(["nft", ...args]);
const port = 8125;
const publishedPort = 9125;
const datagrams = new Datagrams();

/** From, to, and whether that still works after the lease. */
const ways = [
  ["masqueraded", "routed", true],
  ["masqueraded", "outside", true],
  ["docker", "outside", true],
  ["otherNode", "neighbour", true],
  ["outside", "published", true],
  ["node", "outside", true],
  ["masqueraded", "otherNode", false],
  ["masqueraded", "tunnel", false],
  ["masqueraded", "peer", false],
  ["routed", "outside", false],
  ["outside", "masqueraded", false],
  ["node", "tunnel", false],
  ["frames1", "frames2", false],
] as const;
const titles = (chosen: readonly (typeof ways)[number][]) =>
  chosen.flatMap(([from, to]) => [4, 6].map((family) => `${from} to ${to} by IPv${family}`));

async function answered(): Promise<string[]> {
  const senders = ways.flatMap(([from, to]) => {
    if (to === "frames2")
      return ["10.6.0.2", "fd06::2"].map((ip) => datagrams.sender({ from: netnsOf(from), to: ip, port }));
    const targets = to === "published" ? addressesOf("outside", 1) : addressesOf(to);
    return targets.map((ip) =>
      datagrams.sender({ from: netnsOf(from), to: ip, port: to === "published" ? publishedPort : port }),
    );
  });
  for (const each of senders) each.send();
  await setTimeout(100);
  for (const each of senders) each[Symbol.dispose]();
  return titles(ways).filter((_, at) => senders[at]?.isAnswered());
}

function tablesOf(leaseLeftMs: number) {
  const at = { family: "bridge", table: "heddle" };
  const { set, rules } = frameFence(at, leaseLeftMs);
  return {
    inet: [
      { table: { family: "inet", name: "heddle" } },
      ...refusalChains(),
      ...["forward", "output"].map((hook) => chain(hook, "filter", hook, 0)),
      {
        set: {
          family: "inet",
          table: "heddle",
          name: "outer_links",
          type: "ifname",
          elem: ["eth0", "eth1", "eth2"],
        },
      },
      ...["pools", "masquerade"].flatMap((name) =>
        [4, 6].map((family) => ({
          set: {
            family: "inet",
            table: "heddle",
            name: name + family,
            type: `ipv${family}_addr`,
            flags: ["interval"],
          },
        })),
      ),
      ...fenceForwardRules("forward", { leaseLeftMs }),
      ...fenceOutputRules("output", { leaseLeftMs }),
    ],
    bridge: [
      { table: { family: "bridge", name: "heddle" } },
      set,
      { chain: { ...at, name: "fenced", type: "filter", hook: "forward", prio: 0, policy: "accept" } },
      ...rules.map((expr) => ({ rule: { ...at, chain: "fenced", expr } })),
    ],
  };
}

function load(leaseLeftMs: number): void {
  for (const [family, objects] of Object.entries(tablesOf(leaseLeftMs)))
    nft("-j", JSON.stringify({ nftables: replaceTable(objects, family) }));
  for (const family of [4, 6] as const)
    nft(`add element inet heddle pools${family} { ${rangesOf(family, "masqueraded", "routed", "otherNode")} }
      add element inet heddle masquerade${family} { ${rangesOf(family, "masqueraded")} }`);
}

async function renew(leftMs: number): Promise<void> {
  const kernel = openKernel();
  for (const family of ["inet", "bridge"])
    await kernel.nftRenewElements?.({ family, table: "heddle", set: leaseSet }, leaseElements(leftMs));
  kernel.close();
}

function connect(
  name: string,
  link: string,
  [ipv4, ipv6]: readonly string[],
  gateways: readonly string[] = [],
): void {
  const inside = [
    `address add ${ipv4}/24 dev up0`,
    `address add ${ipv6}/64 dev up0 nodad`,
    "link set up0 up",
    ...gateways.map((gateway) => `route add default via ${gateway}`),
  ];
  run(["ip", "netns", "add", name]);
  run(["ip", "link", "add", link, "up", "type", "veth", "peer", "up0", "netns", name]);
  run(["ip", "-n", name, "-batch", "-"], { input: inside.join("\n") });
  datagrams.listen(netnsOf(name), port);
}

beforeAll(() => {
  run([
    "sysctl",
    "net.ipv4.ip_forward=1",
    "net.ipv6.conf.all.forwarding=1",
    "net.ipv6.conf.default.accept_dad=0",
  ]);
  for (const [place, link] of Object.entries(links) as [Place, string][]) {
    const [ipv4, ipv6] = addressesOf(place, 1);
    connect(place, link, addressesOf(place), addressesOf(place, 1));
    run(["ip", "-batch", "-"], {
      input: `address add ${ipv4}/24 dev ${link}\naddress add ${ipv6}/64 dev ${link}`,
    });
  }
  run(["ip", "link", "add", "segment", "up", "type", "bridge"]);
  for (const number of [1, 2]) {
    connect(`frames${number}`, `port${number}`, [`10.6.0.${number}`, `fd06::${number}`]);
    run(["ip", "link", "set", `port${number}`, "master", "segment"]);
  }
  const [ipv4, ipv6] = addressesOf("routed");
  nft(`table inet ports { chain published { type nat hook prerouting priority dstnat;
    meta nfproto ipv4 udp dport ${publishedPort} dnat ip to ${ipv4}:${port}
    meta nfproto ipv6 udp dport ${publishedPort} dnat ip6 to [${ipv6}]:${port}
  }; }`);
});
afterAll(() => datagrams.close());

const allPass = () => expect.poll(answered).toEqual(titles(ways));
const isFenced = () => expect.poll(answered).toEqual(titles(ways.filter(([, , stays]) => stays)));

test("a new table passes everything until the lease ends, and then nothing that leaves with an address of a pool", async () => {
  load(3600_000);
  await allPass();
  expect(nft("list set inet heddle", leaseSet)).toContain("ip timeout 1h");
  load(1000);
  await isFenced();
});

test("a renewal opens the fence until its time is over, and one without time closes it at once", async () => {
  load(0);
  await isFenced();
  await renew(3600_000);
  await allPass();
  await renew(0.5);
  await isFenced();
  await renew(3600_000);
  await renew(300);
  await isFenced();
});

test("the rest of the lease is no damage to a table", () => {
  load(3600_000);
  const listed = JSON.parse(nft("-j", "list table bridge heddle")).nftables;
  expect(canonicalTable(listed)).toBe(canonicalTable(tablesOf(0).bridge));
  expect([fenceForwardRules("forward", {}), fenceOutputRules("output", {})]).toEqual([[], []]);
});

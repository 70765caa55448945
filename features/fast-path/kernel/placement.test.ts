import { expect, test } from "vitest";
import { parseIp, parseMac } from "../../../base/addr/index.ts";
import type { Address, Link, LinkDetail, LinkWiring, Qdisc } from "../../../kernel/index.ts";
import { type PlacementInput, planPlacement } from "./placement.ts";

const mac = parseMac("02:00:00:00:00:01");
const device: LinkDetail = { kind: "other", type: "device" };
const veth: LinkDetail = { kind: "veth", peerIndex: 2 };
const vxlan = (local: string): LinkDetail => ({
  kind: "vxlan",
  vni: 7272,
  port: 4789,
  local: parseIp(local),
  learning: false,
});

type LinkInput = Partial<Link> & {
  readonly ip?: string;
  readonly qdisc?: string;
  readonly wiring?: Partial<LinkWiring>;
};

/** Plans for a node with the underlay address `local`, and returns the names of the served links. */
function plan(
  others: Readonly<Record<string, LinkInput>>,
  host: Partial<PlacementInput> = {},
  local = "192.0.2.1",
) {
  const all: Record<string, LinkInput> = {
    lo: {},
    eth0: { ip: local, qdisc: "fq_codel" },
    heddle0: { alias: "heddle:vxlan", detail: vxlan(local), qdisc: "noqueue" },
    hd1: { alias: "heddle:c1/eth0", detail: veth },
    ...others,
  };
  const links: Link[] = [];
  const addresses: Address[] = [];
  const qdiscs: Qdisc[] = [];
  for (const [name, { ip, qdisc, wiring: _, ...link }] of Object.entries(all)) {
    const linkIndex = links.length + 1;
    const hasMac = link.detail?.kind !== "other";
    links.push({
      index: linkIndex,
      name,
      mtu: 1500,
      up: true,
      detail: device,
      ...(hasMac && { mac }),
      ...link,
    });
    if (ip) addresses.push({ linkIndex, ip: parseIp(ip), prefix: 24, scope: 0 });
    if (qdisc) qdiscs.push({ linkIndex, kind: qdisc, handle: 0 });
  }
  const { served, offered, tunnel, unknowns } = planPlacement({
    links,
    addresses,
    qdiscs,
    underlay: [parseIp(local)],
    unknownRules: [],
    areBridgesFiltered: () => false,
    classifiersOf: () => ["u32"],
    wiringOf: ({ name }) => ({ hasXdp: false, callsNetfilter: false, ...all[name]?.wiring }),
    hasOtherPrograms: () => false,
    ...host,
  });
  const names = (indexes: Iterable<number>) => [...indexes].map((index) => links[index - 1]?.name).join(" ");
  return {
    served: names([...served].sort()),
    offered: `${offered.others.join(" ")}; containers but ${offered.exceptedContainers.join(" ") || "none"}`,
    unwrapsAt: tunnel?.unwrapsAt,
    unknown: unknowns.map(({ what, reach }) => `${what}: ${"names" in reach ? reach.names : reach.kind}`),
  };
}

const tun: LinkDetail = { kind: "other", type: "tun" };
const ofKind = (type: string): LinkInput => ({ detail: { kind: "other", type }, mac });
const bridge: LinkInput = { detail: { kind: "bridge" } };
const underlay = { ip: "192.0.2.1" };
const heddle0 = { alias: "heddle:vxlan", detail: vxlan("192.0.2.1") };
const hd1 = { alias: "heddle:c1/eth0", detail: veth };
const filtered = { areBridgesFiltered: () => true };

test("containers and the uplink are served, and VXLAN over IPv4 is unwrapped at the uplink", () => {
  expect(plan({})).toEqual({
    served: "eth0 heddle0 hd1",
    offered: "eth0 heddle0; containers but none",
    unwrapsAt: "192.0.2.1",
    unknown: [],
  });
});

test("links of other software, of layer-2 networks and of WireGuard are no candidates", () => {
  const others = {
    docker0: { ...bridge, ip: "172.17.0.1", qdisc: "clsact" },
    "flannel.1": { detail: vxlan("192.0.2.1"), ip: "10.244.0.0" },
    "kube-ipvs0": { ...ofKind("dummy"), ip: "10.96.0.1" },
    tun0: { detail: tun, ip: "100.64.0.1" },
    unused: {},
    enslaved: { masterIndex: 2, ip: "198.51.100.1" },
    hd2: { alias: "heddle:c2/eth0", detail: veth, masterIndex: 5 },
    heddlewg1: { alias: "heddle:wireguard", detail: tun, ip: "254.0.0.1" },
  } as const;
  expect(plan(others, filtered)).toEqual(plan({}));
});

test("every uplink is served when the underlay address is on loopback", () => {
  const links = { lo: underlay, eth0: { ip: "198.51.100.1" }, eth1: { ip: "203.0.113.1" } };
  expect(plan(links)).toMatchObject({ served: "eth0 heddle0 hd1 eth1", unwrapsAt: "192.0.2.1" });
});

test.each([bridge, ofKind("bond"), ofKind("vlan"), ofKind("macvlan")])(
  "an underlay like %j is served",
  (link) => {
    expect(plan({ eth0: { ...link, ...underlay } })).toEqual(plan({}));
  },
);

test.each([
  ["the qdisc clsact", plan({ eth0: { ...underlay, qdisc: "clsact" } })],
  ["the tc filter route", plan({}, { classifiersOf: () => ["u32", "route"] })],
  ["the qdisc unheard", plan({ eth0: { ...underlay, qdisc: "unheard" } })],
  ["the openvswitch link eth0", plan({ eth0: { ...ofKind("openvswitch"), ...underlay } })],
  ["netfilter on the bridge eth0", plan({ eth0: { ...bridge, ...underlay } }, filtered)],
  [
    "netfilter on the bridge eth0",
    plan({ eth0: { ...bridge, ...underlay, wiring: { callsNetfilter: true } } }),
  ],
  [
    "netfilter on the bridge br0",
    plan({ eth0: { ...ofKind("vlan"), ...underlay, wiring: { lowerIndex: 5 } }, br0: bridge }, filtered),
  ],
  [
    "a rule",
    plan({}, { unknownRules: [{ what: "a rule", reach: { kind: "links", names: ["et*", "unused"] } }] }),
  ],
])("an uplink with %s is left out in both directions", (what, placement) => {
  expect(placement).toEqual({
    served: "heddle0 hd1",
    offered: "heddle0; containers but none",
    unwrapsAt: undefined,
    unknown: [`${what}: eth0`],
  });
});

test("a container with an ingress qdisc is left out in both directions, and keeps the programs", () => {
  expect(plan({ hd1: { ...hd1, qdisc: "ingress" } })).toMatchObject({
    served: "eth0 heddle0 hd1",
    offered: "eth0 heddle0; containers but hd1",
    unknown: ["the qdisc ingress: hd1"],
  });
});

test.each([
  ["the qdisc tbf on heddle0", plan({ heddle0: { ...heddle0, qdisc: "tbf" } })],
  ["a BPF program on heddle0", plan({}, { hasOtherPrograms: () => true })],
  ["a rule", plan({}, { unknownRules: [{ what: "a rule", reach: { kind: "tunnel" } }] })],
  [
    "the way through ip0",
    plan({ ip0: { ...ofKind("ipvlan"), ip: "203.0.113.1", wiring: { lowerIndex: 2 } } }),
  ],
])("packets pass the VXLAN device because of %s", (what, placement) => {
  expect(placement).toMatchObject({ served: "eth0 heddle0 hd1", unwrapsAt: undefined });
  expect(placement.unknown).toContain(`${what}: tunnel`);
});

test.each([
  ["is IPv6", plan({}, {}, "2001:db8::1"), "eth0 heddle0 hd1"],
  ["is no Ethernet link", plan({ eth0: { detail: tun, ...underlay } }), "heddle0 hd1"],
])("packets always pass the VXLAN device if the underlay %s", (_, placement, served) => {
  expect(placement).toMatchObject({ served, unwrapsAt: undefined, unknown: [] });
});

import { expect, test } from "vitest";
import { parseIp, parseMac } from "../../base/addr/index.ts";
import type { Address, Link, LinkDetail, Qdisc } from "../../kernel/index.ts";
import { planPlacement } from "./placement.ts";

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

type LinkInput = Partial<Link> & { readonly ip?: string; readonly qdisc?: string };

/** Plans for a node with the underlay address `local`, and returns the names of the links per hook. */
function plan(others: Readonly<Record<string, LinkInput>>, local = "192.0.2.1") {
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
  for (const [name, { ip, qdisc, ...link }] of Object.entries(all)) {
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
    if (qdisc) qdiscs.push({ linkIndex, kind: qdisc });
  }
  const { programs, tunnel, shaped } = planPlacement({
    links,
    addresses,
    qdiscs,
    underlay: [parseIp(local)],
  });
  const names = (indexes: ReadonlySet<number>) =>
    links
      .filter(({ index }) => indexes.has(index))
      .map(({ name }) => name)
      .join(" ");
  return {
    ingress: names(programs.ingress),
    egress: names(programs.egress),
    unwrapsAt: tunnel?.unwrapsAt,
    shaped,
  };
}

const tun: LinkDetail = { kind: "other", type: "tun" };

test("containers and the uplink get both programs, and VXLAN over IPv4 is unwrapped at the uplink", () => {
  expect(plan({})).toEqual({
    ingress: "eth0 hd1",
    egress: "eth0 heddle0 hd1",
    unwrapsAt: "192.0.2.1",
    shaped: [],
  });
});

test("links of other software, of layer-2 networks and of WireGuard get none", () => {
  const others = {
    docker0: { detail: { kind: "bridge" }, ip: "172.17.0.1" },
    "flannel.1": { detail: vxlan("192.0.2.1"), ip: "10.244.0.0" },
    tun0: { detail: tun, ip: "100.64.0.1" },
    unused: {},
    enslaved: { masterIndex: 2, ip: "198.51.100.1" },
    hd2: { alias: "heddle:c2/eth0", detail: veth, masterIndex: 5 },
    heddlewg1: { alias: "heddle:wireguard", detail: tun, ip: "254.0.0.1" },
  } as const;
  expect(plan(others)).toEqual(plan({}));
});

test("every uplink gets them when the underlay address is on loopback", () => {
  const links = { lo: { ip: "192.0.2.1" }, eth0: { ip: "198.51.100.1" }, eth1: { ip: "203.0.113.1" } };
  expect(plan(links)).toMatchObject({ ingress: "eth0 hd1 eth1", unwrapsAt: "192.0.2.1" });
});

test("a bridge gets them if it has the underlay address", () => {
  expect(plan({ eth0: { detail: { kind: "bridge" }, ip: "192.0.2.1" } })).toEqual(plan({}));
});

test.each([
  ["is IPv6", plan({}, "2001:db8::1"), "eth0 heddle0 hd1"],
  ["is no Ethernet link", plan({ eth0: { detail: tun, ip: "192.0.2.1" } }), "heddle0 hd1"],
  ["has tc filters", plan({ eth0: { qdisc: "clsact", ip: "192.0.2.1" } }), "heddle0 hd1"],
])("packets are taken from the VXLAN device if the underlay %s", (_, placement, ingress) => {
  expect(placement).toMatchObject({ ingress, unwrapsAt: undefined });
});

test("a link with an ingress qdisc keeps only the egress program", () => {
  const shaped = { hd1: { alias: "heddle:c1/eth0", detail: veth, qdisc: "ingress" } };
  expect(plan(shaped)).toMatchObject({ ingress: "eth0", egress: "eth0 heddle0 hd1", shaped: ["hd1"] });
});

test("a VXLAN device with a queue is never skipped", () => {
  const heddle0 = { alias: "heddle:vxlan", detail: vxlan("192.0.2.1"), qdisc: "tbf" };
  expect(plan({ heddle0 })).toEqual({
    ingress: "eth0 hd1",
    egress: "eth0 hd1",
    unwrapsAt: undefined,
    shaped: ["heddle0"],
  });
});

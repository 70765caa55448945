import { describe, expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { readIptables } from "./iptables-rules.ts";
import { readNft } from "./nft-rules.ts";
import { dropOf, type Packet } from "./packet-filter.ts";

const forwarded: Packet = {
  hook: "forward",
  from: parseIp("10.72.0.2"),
  to: parseIp("10.72.0.3"),
  inLink: "hd01",
  outLink: "hd02",
  protocol: "tcp",
  port: 8080,
};
const vxlan: Packet = {
  hook: "input",
  from: parseIp("192.0.2.7"),
  to: parseIp("192.0.2.8"),
  inLink: "eth0",
  protocol: "udp",
  port: 4789,
};

function iptables(rules: string, packet: Packet) {
  const text = `*filter\n:INPUT ACCEPT [0:0]\n:FORWARD DROP [0:0]\n:mine - [0:0]\n${rules}\nCOMMIT\n`;
  const filter = readIptables(text, 4, "iptables");
  return filter && dropOf(filter, packet);
}

describe("dropOf()", () => {
  test("names the chain whose policy drops the packet", () => {
    expect(iptables("", forwarded)).toEqual(["FORWARD"]);
    expect(iptables("", vxlan)).toBeUndefined();
  });

  test.each([
    ["-A FORWARD -i hd+ -j ACCEPT", undefined],
    ["-A FORWARD -s 10.72.0.0/16 -j ACCEPT", undefined],
    ['-A FORWARD -j mine\n-A mine -o hd+ -m comment --comment "a b -j DROP" -j ACCEPT', undefined],
    ["-A FORWARD ! -i hd+ -j ACCEPT", ["FORWARD"]],
    ["-A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", ["FORWARD"]],
    ["-A FORWARD -m mark --mark 0x1 -j ACCEPT", ["FORWARD"]],
    ["-A FORWARD -j mine\n-A FORWARD -j ACCEPT\n-A mine -i hd+ -j RETURN\n-A mine -j DROP", undefined],
    [
      "-A FORWARD -j mine\n-A FORWARD -j ACCEPT\n-A mine -j REJECT --reject-with icmp-host-prohibited",
      ["FORWARD", "mine"],
    ],
    ["-A FORWARD -g mine\n-A FORWARD -j ACCEPT\n-A mine -i other -j ACCEPT", ["FORWARD"]],
    ["-A FORWARD -p tcp -m multiport --dports 80,8000:8100 -j ACCEPT", undefined],
    ["-A FORWARD -p udp -j ACCEPT", ["FORWARD"]],
    ['-A FORWARD -j LOG --log-prefix "x "\n-A FORWARD -j ACCEPT', undefined],
  ])("follows iptables: %s", (rules, trail) => {
    expect(iptables(rules, forwarded)).toEqual(trail);
  });

  test("evaluates the JSON of nft", () => {
    const chain = (name: string, more = {}) => ({ chain: { name, ...more } });
    const rule = (name: string, ...expr: object[]) => ({ rule: { chain: name, expr } });
    const isLink = { match: { op: "==", left: { meta: { key: "iifname" } }, right: "hd*" } };
    const isPort = {
      match: { op: "==", left: { payload: { protocol: "udp", field: "dport" } }, right: { set: [53, 4789] } },
    };
    const objects = [
      chain("input", { type: "filter", hook: "input", policy: "drop" }),
      chain("forward", { type: "filter", hook: "forward", policy: "accept" }),
      chain("links"),
      rule("forward", { jump: { target: "links" } }),
      rule("forward", { reject: { type: "icmpx", expr: "admin-prohibited" } }),
      rule("links", isLink, { counter: null }, { accept: null }),
      rule("input", isPort, { accept: null }),
    ];
    const filter = readNft("inet", "firewall", objects);
    expect(dropOf(filter, forwarded)).toBeUndefined();
    expect(dropOf(filter, { ...forwarded, inLink: "eth0" })).toEqual(["forward"]);
    expect(dropOf(filter, vxlan)).toBeUndefined();
    expect(dropOf(filter, { ...vxlan, protocol: "tcp" })).toEqual(["input"]);
  });

  test("terminates for chains that jump to each other", () => {
    expect(iptables("-A FORWARD -j mine\n-A mine -j mine\n", forwarded)).toEqual(["FORWARD"]);
  });
});

test.each([
  [-300, ["bogons"]],
  [0, undefined],
])("a chain with priority %i judges a service address only before NAT", (prio, trail) => {
  const chain = { name: "bogons", type: "filter", hook: "prerouting", prio, policy: "drop" };
  const ends = { from: parseIp("10.72.0.2"), to: parseIp("240.72.0.1"), inLink: "hd1" };
  const toService = { hook: "prerouting", protocol: "tcp", port: 80, ...ends, isBeforeNat: true } as const;
  expect(dropOf(readNft("inet", "site", [{ chain }]), toService)).toEqual(trail);
});

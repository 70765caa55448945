import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import type { Link, Route } from "../../kernel/index.ts";
import { containerBridges, type PairFacts, reachOf, specificRoutes, vxlanRule } from "./vxlan-rule.ts";
import { vxlanVerdict } from "./vxlan-verdict.ts";

/** `routes` has the form `10.0.0.0/8 via 10.0.0.1, 10.1.0.0/24, 172.17.0.0/16 dev docker0`. */
function reach(own: string, other: string, routes = "", { zone = "default", server = "" } = {}) {
  const place = (address: string) => ({ underlay: [parseIp(address)], zone });
  const all = ["0.0.0.0/0", "0.0.0.0/1", "2000::/3", ...routes.split(", ").filter(Boolean)].map(
    (text): Route => {
      const [to = "", via] = text.replace(" dev docker0", "").split(" via ");
      return {
        to: parseCidr(to),
        type: "unicast",
        protocol: 3,
        table: 254,
        linkIndex: text.endsWith("docker0") ? 3 : 2,
        ...(via && { via: parseIp(via) }),
      };
    },
  );
  return reachOf(place(own), place(other), {
    routes: specificRoutes(all),
    bridges: [3],
    server: server ? parseIp(server) : undefined,
  });
}

test.each([
  ["two providers", "198.51.100.1", "203.0.113.1", "198.51.100.0/24", "public"],
  ["two providers with IPv6", "2001:db8:1::1", "2001:db8:2::1", "2001:db8:1::/64", "public"],
  ["a public LAN", "198.51.100.1", "198.51.100.2", "198.51.100.0/24", "link"],
  [
    "a subnet whose hosts meet at the router",
    "198.51.100.1",
    "198.51.100.2",
    "198.51.100.0/24, 198.51.100.0/25 via 198.51.100.9",
    "public",
  ],
  ["an office and a provider", "192.168.1.2", "203.0.113.1", "", "public"],
  ["a provider and an office", "203.0.113.1", "192.168.1.2", "", "unknown"],
  ["a cloud and an office", "172.31.0.2", "192.168.1.2", "172.31.0.0/20", "unknown"],
  ["two subnets of a cloud", "172.31.0.2", "172.31.16.2", "172.31.0.0/20", "private"],
  ["two subnets with IPv6", "fd00:0:0:1::1", "fd00:0:0:2::1", "", "private"],
  ["a VPN on the host", "192.168.1.2", "100.90.0.1", "100.90.0.1/32", "private"],
  ["a route to another site", "192.168.1.2", "10.20.0.1", "10.0.0.0/8 via 192.168.1.1", "private"],
  ["a cloud in the range of a local bridge", "203.0.113.1", "172.31.0.2", "172.31.0.0/16 dev docker0", "own"],
  ["the same in an office", "192.168.1.2", "172.31.0.2", "172.31.0.0/16 dev docker0", "own"],
  ["a router on a bridge", "192.168.1.2", "10.8.0.2", "10.8.0.0/16 via 172.17.0.2 dev docker0", "private"],
  ["a host and a node in its container", "172.17.0.1", "172.17.0.2", "172.17.0.0/16 dev docker0", "private"],
  ["two clouds with one address", "172.31.0.2", "172.31.0.2", "172.31.0.0/20", "own"],
])("reachOf() for %s", (_title, own, other, routes, expected) => {
  expect(reach(own, other, routes)).toBe(expected);
});

test("a zone or the server's address joins two private ranges, but not for a host on the Internet", () => {
  for (const hint of [{ zone: "berlin" }, { server: "10.20.0.9" }]) {
    expect(reach("192.168.1.2", "10.20.0.1", "", hint)).toBe("private");
    expect(reach("203.0.113.1", "10.20.0.1", "", hint)).toBe("unknown");
  }
});

const declared: PairFacts = {
  reach: "public",
  encrypts: true,
  isStrict: false,
  isDeclared: true,
  hasPublicUnderlay: false,
};

test.each([
  [{}, "closed"],
  [{ isDeclared: false }, "fallback"],
  [{ isStrict: true }, "sealed"],
  [{ isStrict: true, isDeclared: false }, "sealed"],
  [{ isStrict: true, reach: "private" }, "proof"],
  [{ encrypts: false }, "open"],
  [{ reach: "link" }, "open"],
  [{ reach: "private" }, "proof"],
  [{ reach: "own" }, "closed"],
  [{ reach: "unknown" }, "closed"],
  [{ reach: "unknown", isDeclared: false }, "fallback"],
  [{ reach: "unknown", isDeclared: false, hasPublicUnderlay: true }, "closed"],
  [{ reach: "unknown", encrypts: false }, "trial"],
] as const)("vxlanRule() for %j is %s", (facts, expected) => {
  expect(vxlanRule({ ...declared, ...facts })).toBe(expected);
});

const firstContact = {
  hasMet: false,
  hasAnswered: false,
  isSameSite: false,
  hasWaited: false,
  hasDevice: true,
  hasRelay: true,
  usesVxlan: false,
  isFiltered: false,
};

test.each([
  ["open", "link", { hasMet: true, isFiltered: true }, "allowed"],
  ["proof", "private", { hasMet: true }, "allowed"],
  ["closed", "public", {}, "forbidden"],
  [
    "closed",
    "public",
    { hasAnswered: true, isSameSite: true, hasWaited: true, hasDevice: false },
    "forbidden",
  ],
  ["sealed", "public", { hasAnswered: true, hasWaited: true, hasDevice: false }, "expiring"],
  ["closed", "own", { hasAnswered: true, isSameSite: true }, "forbidden"],
  ["closed", "unknown", { hasWaited: true, hasRelay: false }, "unproven"],
  ["closed", "unknown", { hasAnswered: true }, "allowed"],
  ["closed", "unknown", { isSameSite: true }, "allowed"],
  ["trial", "unknown", {}, "unproven"],
  ["trial", "unknown", { hasAnswered: true }, "allowed"],
  ["fallback", "public", {}, "forbidden"],
  ["fallback", "public", { hasRelay: false }, "forbidden"],
  ["fallback", "public", { hasWaited: true }, "allowed"],
  ["fallback", "public", { hasDevice: false }, "allowed"],
  ["fallback", "public", { hasAnswered: true }, "allowed"],
  ["fallback", "public", { hasMet: true, hasWaited: true, hasAnswered: true, hasDevice: false }, "forbidden"],
  ["fallback", "unknown", {}, "unproven"],
  ["fallback", "unknown", { hasRelay: false }, "allowed"],
  ["fallback", "unknown", { hasMet: true, hasRelay: false }, "unproven"],
  ["fallback", "unknown", { isFiltered: true }, "unproven"],
  ["fallback", "public", { isFiltered: true }, "forbidden, without WireGuard"],
  ["fallback", "public", { isFiltered: true, hasMet: true }, "forbidden"],
  ["closed", "public", { isFiltered: true }, "forbidden"],
  ["closed", "public", { isFiltered: true, usesVxlan: true }, "forbidden, without WireGuard"],
  ["closed", "public", { usesVxlan: true }, "forbidden"],
] as const)("vxlanVerdict() for %s, %s and %j is %s", (rule, way, evidence, expected) => {
  const { permission, holdsBackWireguard } = vxlanVerdict(rule, way, { ...firstContact, ...evidence });
  expect(`${permission}${holdsBackWireguard ? ", without WireGuard" : ""}`).toBe(expected);
});

test("containerBridges() takes the bridges without an uplink, whatever their names", () => {
  const link = (index: number, detail: Link["detail"], masterIndex?: number): Link => ({
    index,
    name: `br${index}`,
    mtu: 1500,
    up: true,
    detail,
    ...(masterIndex && { masterIndex }),
  });
  const bridges = [1, 2, 3].map((index) => link(index, { kind: "bridge" }));
  const veth = { kind: "veth", peerIndex: 9 } as const;
  const ports = [link(4, veth, 2), link(5, veth, 3), link(6, { kind: "other", type: "bond" }, 3)];
  expect(containerBridges([...bridges, ...ports])).toEqual([1, 2]);
});

test.each([
  ["no handshake has succeeded", { hasMet: false }, "allowed"],
  ["a handshake has succeeded", {}, "forbidden"],
  ["the firewall would drop the packets from WireGuard", { isFiltered: true }, "allowed"],
])("beside a tenant's machine, if %s", (_, change, permission) => {
  const near = { hasAnswered: true, isSameSite: true, hasWaited: true, hasDevice: true, hasRelay: false };
  const evidence = { ...near, hasMet: true, usesVxlan: true, isFiltered: false, isGuarded: true, ...change };
  expect(vxlanVerdict("open", "link", evidence).permission).toBe(permission);
  expect(vxlanVerdict("proof", "private", evidence).permission).toBe(permission);
});

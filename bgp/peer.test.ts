import { describe, expect, test } from "vitest";
import { canMeet, defineBgpPeer, isBgpPeerOf } from "./peer.ts";

const tor = { name: "tor1", address: "10.1.0.1", as: 65_000 };

describe("defineBgpPeer()", () => {
  test("fills in the AS number of the nodes", () => {
    expect(defineBgpPeer(tor)).toEqual({ ...tor, localAs: 64_512 });
  });

  test("without an address makes a mesh of one AS number", () => {
    expect(defineBgpPeer({ name: "mesh" })).toEqual({ name: "mesh", as: 64_512, localAs: 64_512 });
    expect(() => defineBgpPeer({ name: "mesh", as: 65_000 })).toThrow(
      "nodes of a mesh have the same AS number",
    );
  });

  test.each([
    ["a name that BIRD could misread", { name: 'x"; }' }, "the name must be"],
    ["a name that is too long", { name: "x".repeat(41) }, "the name must be"],
    ["a host name as address", { address: "tor1" }, "tor1"],
    ["an address of this host", { address: "127.0.0.1" }, "not the address of another host"],
    ["a link-local IPv6 address", { address: "fe80::1" }, "valid on one link only"],
    ["the containers' gateway", { address: "169.254.1.1" }, "not the address of another host"],
    ["a multicast address", { address: "224.0.0.5" }, "not the address of another host"],
    ["AS 0", { as: 0 }, "AS 0 is not an assignable number"],
    ["the number that stands for others", { localAs: 23_456 }, "AS 23456 is not an assignable number"],
    ["a password that ends BIRD's string", { password: 'a"; }' }, "the password must be"],
    ["a password of two lines", { password: "a\nb" }, "the password must be"],
    ["a password longer than Linux allows", { password: "x".repeat(81) }, "the password must be"],
    [
      "too many nodes",
      { nodes: Array.from({ length: 1025 }, (_, i) => `n${i}`) },
      "more than the maximum of 1024",
    ],
  ])("refuses %s", (_, change, why) => {
    expect(() => defineBgpPeer({ ...tor, ...change })).toThrow(why);
  });
});

describe("isBgpPeerOf()", () => {
  test("selects nodes by name and zone", () => {
    const peer = defineBgpPeer({ ...tor, nodes: ["a", "b"], zones: ["rack1"] });
    expect(isBgpPeerOf(peer, { name: "a", zone: "rack1" })).toBe(true);
    expect(isBgpPeerOf(peer, { name: "a", zone: "rack2" })).toBe(false);
    expect(isBgpPeerOf(peer, { name: "c", zone: "rack1" })).toBe(false);
  });
});

describe("canMeet()", () => {
  test("is false only for peers of different nodes or zones", () => {
    const inZone = (zone: string) => defineBgpPeer({ ...tor, zones: [zone] });
    expect(canMeet(inZone("rack1"), inZone("rack2"))).toBe(false);
    expect(canMeet(inZone("rack1"), defineBgpPeer({ ...tor, nodes: ["a"] }))).toBe(true);
    expect(canMeet(defineBgpPeer(tor), inZone("rack1"))).toBe(true);
  });
});

import { describe, expect, test } from "vitest";
import { type Ip, parseIp } from "../base/addr/index.ts";
import { defineBgpPeer } from "./peer.ts";
import { type PeeringNode, peeringsOf } from "./peering.ts";

const node = (name: string, ...underlay: readonly string[]): PeeringNode => ({
  name,
  zone: "",
  underlay: underlay.map(parseIp),
});
const self = node("a", "10.1.0.2", "fd00::2");
const onLink = (address: Ip) => address.startsWith("10.1.") || address.startsWith("fd00:");
const tor = defineBgpPeer({ name: "tor1", address: "10.1.0.1", as: 65_000 });

describe("peeringsOf()", () => {
  test("is one session per router of the node", () => {
    const elsewhere = defineBgpPeer({ name: "tor2", address: "10.1.9.1", as: 65_000, nodes: ["b"] });
    expect(peeringsOf([elsewhere, tor], self, [], onLink)).toEqual([
      {
        id: "peer.tor1",
        name: "tor1",
        address: "10.1.0.1",
        as: 65_000,
        localAs: 64_512,
        bfd: false,
        holdTimeSeconds: 9,
        ttlSecurity: false,
        isOnLink: true,
      },
    ]);
  });

  test("names the node's own address to a router that is not on its link", () => {
    const [session] = peeringsOf(
      [defineBgpPeer({ name: "far", address: "192.0.2.1", as: 1 })],
      self,
      [],
      onLink,
    );
    expect(session).toMatchObject({ isOnLink: false, source: "10.1.0.2" });
  });

  test("is in a mesh one session per other node, in a family that both have", () => {
    const others = [node("b", "10.1.0.3", "fd00::3"), node("c", "fd00::4"), node("d")];
    const mesh = peeringsOf([defineBgpPeer({ name: "mesh" })], self, others, onLink);
    expect(mesh.map(({ id, name }) => [id, name])).toEqual([
      ["node.10.1.0.3", "mesh b"],
      ["node.fd00::4", "mesh c"],
    ]);
  });

  test("never has two sessions with one address, nor one with itself", () => {
    const own = defineBgpPeer({ name: "own", address: "10.1.0.2", as: 65_000 });
    const duplicate = defineBgpPeer({ ...tor, name: "tor0" });
    expect(peeringsOf([tor, own, duplicate], self, [], onLink).map(({ name }) => name)).toEqual(["tor0"]);
  });
});

import { expect, test } from "vitest";
import { parseIp, parseMac } from "../../../base/addr/index.ts";
import type { WireguardIdentity } from "../../../registry/index.ts";
import { tunnelPortsOf } from "./tunnel-ports.ts";

function portsOf(
  backend: string,
  ...nodes: readonly ({ vxlanPort?: number } & Partial<WireguardIdentity>)[]
) {
  const records = nodes.map(({ vxlanPort = 4789, ...tunnel }, i) => {
    const wireguard = { publicKey: `${i}`, port: 51_873, isRelay: false, ...tunnel };
    const underlay = [parseIp(`192.0.2.${i}`)];
    const fabric = {
      zone: "",
      underlay,
      vtepMac: parseMac("02:00:00:00:00:01"),
      vxlanPort,
      wireguard,
      epoch: 1,
    };
    return [`n${i}`, { fabric }] as const;
  });
  return tunnelPortsOf({ nodes: new Map(records), networks: new Map([["web", { backend }]]) }, "n0");
}

test("the VXLAN ports of all nodes are reserved, and no WireGuard port while the fabric needs none", () => {
  expect(portsOf("auto", {}, { vxlanPort: 8472 })).toEqual({
    own: [],
    reserved: [4789, 8472],
    endpoints: [],
  });
});

test("an encrypted network reserves the default WireGuard port", () => {
  expect(portsOf("wireguard", {}, {})).toEqual({ own: [51_873], reserved: [4789, 51_873], endpoints: [] });
});

test("a node that chooses a well-known port takes it from containers only at its own addresses", () => {
  const publicAddress = { ip: parseIp("203.0.113.7"), port: 443 };
  const { own, reserved, endpoints } = portsOf("auto", { port: 51_820, publicAddress }, { vxlanPort: 53 });
  expect({ own, reserved }).toEqual({ own: [51_820], reserved: [4789, 51_873] });
  expect(endpoints.map(({ ip, port }) => `${ip}:${port}`)).toEqual([
    "192.0.2.0:51820",
    "203.0.113.7:51820",
    "203.0.113.7:443",
    "192.0.2.1:53",
  ]);
});

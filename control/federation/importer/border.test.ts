import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { addressOfNode, nodeSchema, serviceSchema } from "../../../registry/index.ts";
import { Border } from "./border.ts";

const ranges = {
  pools: [parseCidr("10.72.0.0/16")],
  hostNetworks: [parseCidr("10.0.1.0/24"), parseCidr("127.0.0.0/8")],
  nodes: [parseIp("10.0.2.5")],
  dnsDomains: ["sd.example.org"],
};
const wan = { address: "192.0.2.9", port: 443 };
const lan_ipv4 = { address: "10.9.0.1" };
const lan_ipv6 = { address: "fd01::5" };

/** Returns address, port and remaining tags, or the reason for leaving the instance out. */
function seen(service: object, node: object = {}, server = "192.0.2.1"): string {
  const found = new Border(ranges, [parseIp(server)]).translate({
    node: nodeSchema.parse({ name: "n", id: "", datacenter: "", address: "10.0.1.7", ...node }),
    service: serviceSchema.parse({ node: "n", id: "web", name: "web", port: 80, ...service }),
    checks: [],
  });
  if (typeof found === "string") return found;
  const { address, port, taggedAddresses } = found.service;
  return [address || addressOfNode(found.node), port, ...Object.keys(taggedAddresses)].join(" ");
}

test.each([
  [{ address: "10.9.0.1" }, "10.9.0.1 80"],
  [{ address: "db.example.org" }, "db.example.org 80"],
  [{ address: "10.9.0.1", taggedAddresses: { wan, lan_ipv4 } }, "192.0.2.9 443 wan"],
  [{ address: "10.72.0.5", taggedAddresses: { lan_ipv6 } }, "fd01::5 80"],
  [
    { address: "10.9.0.1", taggedAddresses: { lan_ipv6, wan: { address: "10.72.0.5" } } },
    "10.9.0.1 80 lan_ipv6",
  ],
  [{ address: "10.72.0.5" }, "10.72.0.5 is in the local pool 10.72.0.0/16"],
  [{ address: "127.0.0.1" }, "127.0.0.1 is in the local network 127.0.0.0/8"],
  [{ address: "10.0.2.5" }, "10.0.2.5 belongs to a local node"],
  [{ address: "db.service.consul" }, "db.service.consul is a local name"],
  [{ address: "db.service.heddle" }, "db.service.heddle is a local name"],
  [{ address: "db.service.SD.example.org." }, "db.service.SD.example.org. is a local name"],
  [{}, "10.0.1.7 is in the local network 10.0.1.0/24"],
])("translate() turns %j into %s", (service, expected) => {
  expect(seen(service)).toBe(expected);
});

test("translate() uses the wan address of the node for an instance without an address", () => {
  expect(seen({}, { taggedAddresses: { wan: "192.0.2.8" } })).toBe("192.0.2.8 80");
});

test("translate() keeps addresses of a network that both datacenters are attached to", () => {
  expect(seen({}, {}, "10.0.1.2")).toBe("10.0.1.7 80");
});

test("translate() treats the host name of a node as the address of its instances", () => {
  const named = (hostName: string, more = {}) => seen({}, { address: "0.0.0.0", hostName, ...more });
  expect(named("db.example.org")).toBe("db.example.org 80");
  expect(named("db.service.consul")).toBe("db.service.consul is a local name");
  expect(named("db.example.org", { taggedAddresses: { wan: "192.0.2.7" } })).toBe("192.0.2.7 80");
});

import { expect, test } from "vitest";
import { nodesPrefix } from "../../../registry/index.ts";
import { readFabricView } from "./fabric-view.ts";
import { untrustedNodes } from "./untrusted-nodes.ts";

function viewOf(nodes: Readonly<Record<string, object>>) {
  return readFabricView(
    new Map<string, unknown>([
      ["ipam/networks/lab", { name: "lab", pools: [{ cidr: "10.1.0.0/16" }] }],
      ["ipam/blocks/1", { node: "other", network: "lab", cidr: "10.1.0.0/30" }],
      ["ipam/statics/1", { node: "self", network: "lab", ip: "10.1.0.3" }],
      ...Object.entries(nodes).map(([name, fabric]) => [nodesPrefix + name, { name, fabric }] as const),
    ]),
  );
}

const self = { underlay: ["192.0.2.1"] };
const prefixes = ["10.1.0.0/31", "10.1.0.2/32"];

test("untrustedNodes() finds nothing among the operator's current nodes", () => {
  expect(untrustedNodes(viewOf({ self, other: { underlay: ["192.0.2.2"] } }), "self")).toEqual({});
});

test("a tenant's machine owns neither another node's static address, nor a pool address that it reports", () => {
  const view = viewOf({ self, other: { tenant: "lab", underlay: ["10.1.9.9", "fd00::2"] } });
  expect(untrustedNodes(view, "self").tenantMachines).toMatchObject([
    { prefixes, hostAddresses: ["fd00::2"] },
  ]);
});

test.each([
  ["home", []],
  ["cloud", ["172.31.0.10"]],
  ["elsewhere", ["172.31.0.10"]],
])("seen from the zone %s, a tenant's machine with another site's address has %j", (zone, addresses) => {
  const underlay = ["172.31.0.10"];
  const view = viewOf({
    self: { ...self, zone },
    twin: { underlay, zone: "home" },
    other: { underlay, zone: "cloud", tenant: "lab" },
  });
  expect(untrustedNodes(view, "self").tenantMachines).toMatchObject([
    { underlay: addresses, hostAddresses: addresses },
  ]);
});

test("a revocation spares the addresses that current nodes have", () => {
  const view = viewOf({ self, other: { isRevoked: true, underlay: ["192.0.2.1", "fd00::2"] } });
  expect(untrustedNodes(view, "self")).toEqual({ revoked: { underlay: ["fd00::2"], prefixes } });
});

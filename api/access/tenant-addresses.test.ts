import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { TenantView, tenantLabel } from "../../base/tenancy/index.ts";
import { defineNetwork, type NetworkRecord } from "../../ipam/index.ts";
import { Rights } from "../../registry/index.ts";
import type { AddressBackend } from "../heddle/addresses.ts";
import { holderForTenant, listedNetworks } from "./tenant-addresses.ts";

const network = (name: string, cidr: string, labels = {}) =>
  defineNetwork({ name, pools: [{ cidr }], labels }, 0);
const own = network("physics", "10.60.0.0/16", { [tenantLabel]: "physics" });
const shared = { ...network("data", "10.62.0.0/16"), policy: "shared" as string } as NetworkRecord;
const networks = TenantView.among([own, shared, network("default", "10.61.0.0/16")], "physics");

test("a tenant lists a shared network by its name and pools", () => {
  expect(listedNetworks(networks)).toEqual([
    { name: "data", policy: "shared", pools: [{ cidr: "10.62.0.0/16" }] },
    own,
  ]);
});

test.each([
  ["10.61.0.5", { kind: "outside" }],
  ["10.62.0.5", { kind: "shared", network: "data" }],
  ["10.70.0.5", { kind: "free", pool: "10.70.0.0/16" }],
])("a tenant finds %s as %j", async (address, holder) => {
  const found = { kind: "service", service: "genomics-db", pool: "10.70.0.0/16" };
  const backend = { holderOf: async () => found } as unknown as AddressBackend;
  const rights = new Rights({ accessor: "a", defaultAccess: "deny", rules: [], tenant: "physics" });
  expect(await holderForTenant(backend, networks, rights, parseIp(address))).toEqual({ address, ...holder });
});

test("a tenant does not learn of the route to an address", async () => {
  const address = parseIp("10.0.5.7");
  const backend = {
    holderOf: async () => ({ address, kind: "outside", route: "10.0.5.0/24" }),
  } as unknown as AddressBackend;
  const rights = new Rights({ accessor: "a", defaultAccess: "deny", rules: [], tenant: "physics" });
  expect(await holderForTenant(backend, networks, rights, address)).toEqual({ address, kind: "outside" });
});

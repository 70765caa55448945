import { describe, expect, test } from "vitest";
import { tenantLabel } from "../../base/tenancy/index.ts";
import { defineNetwork, type PoolAuthority } from "../../ipam/index.ts";
import { guardedPools } from "./tenant-pools.ts";

const network = (name: string, labels = {}) =>
  defineNetwork({ name, labels, pools: [{ cidr: "10.1.0.0/16" }] }, 7);
const networks = [
  network("physics", { [tenantLabel]: "physics" }),
  network("genomics", { [tenantLabel]: "genomics" }),
  network("office"),
];
const pools = guardedPools(
  new Proxy({} as PoolAuthority, {
    get: (_pools, method) => async () => (method === "networks" ? networks : "granted"),
  }),
);

describe.each(["claimBlock", "claimStatic"] as const)("%s()", (method) => {
  const claim = (name: string, tenant?: string) => pools[method]("h1", 1, { network: name } as never, tenant);

  test("gives a tenant's machine addresses in that tenant's network", async () => {
    await expect(claim("physics", "physics")).resolves.toBe("granted");
  });

  test.each(["genomics", "office", "missing"])("refuses a tenant's machine in network %s", async (name) => {
    await expect(claim(name, "physics")).rejects.toMatchObject({
      code: "IPAM_REQUEST_INVALID",
      message: expect.stringContaining("node h1 belongs to tenant physics, and the network does not"),
    });
  });

  test.each(["physics", "office"])("gives the operator's machine addresses in network %s", async (name) => {
    await expect(claim(name)).resolves.toBe("granted");
  });
});

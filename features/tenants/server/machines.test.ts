/** The machines of tenants in the API of a server. */
import { expect, test } from "vitest";
import { seesChange } from "../../../api/access/guarded-reads.ts";
import { Rights } from "../../../registry/index.ts";
import { nodeRecord } from "../../../test/fixtures/api.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";

async function open() {
  const fabric = await tenantFabric();
  const { fabric: identity, ...node } = nodeRecord("p1");
  await fabric.writer.upsertNode({
    ...node,
    ...(identity && { fabric: { ...identity, tenant: "physics" } }),
  });
  return fabric;
}

test("only its tenant and the operator see a machine", async () => {
  const { call, root, physics, genomics } = await open();
  for (const path of ["catalog/nodes", "catalog/node/p1", "health/node/p1", "health/state/any"]) {
    const sees = async (token: string) => (await call(token, "GET", `/v1/${path}`)).text.includes('"p1"');
    expect([await sees(root), await sees(physics), await sees(genomics)], path).toEqual([true, true, false]);
  }
});

test("the removal of a machine is no event for others", async () => {
  const { registry } = await open();
  const node = registry.node("p1");
  const anonymous = new Rights({ accessor: "", defaultAccess: "write", rules: [] }).among(
    registry.acl.tenants,
  );
  expect(node && seesChange(anonymous, { kind: "node", node, alive: false })).toBe(false);
});

test("a tenant lists its machines, and cannot be removed while it has one", async () => {
  const { ask, call, root, physics } = await open();
  const path = "/v1/heddle/tenants/physics";
  expect((await ask(physics, "GET", path)).machines).toEqual([{ name: "p1", alive: false }]);
  expect((await call(root, "DELETE", path)).text).toContain("it has 1 machine: p1");
});

test("a machine is no gateway for the peers of others", async () => {
  const { call, root } = await open();
  const publicKey = Buffer.alloc(32, 1).toString("base64");
  const peer = { name: "genomics-ann", network: "genomics", via: "p1", publicKey };
  expect((await call(root, "POST", "/v1/heddle/peers", peer)).text).toContain("belongs to another owner");
});

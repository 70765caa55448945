/** A network to which a release before 0.9.0 gave the label of tenants. */
import { expect, test } from "vitest";
import { tenantLabel } from "../../../base/tenancy/index.ts";
import { desiredOf, readFabricView } from "../../../daemon/agent/dataplane/fabric-view.ts";
import { defineNetwork, ipamKeys } from "../../../ipam/index.ts";
import type { FabricSelf } from "../../../overlay/index.ts";
import { putRecord } from "../../../store/index.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";

const key = ipamKeys.network("shop");
const { generation: _, ...plain } = defineNetwork(
  { name: "shop", policy: "open", pools: [{ cidr: "10.5.0.0/16" }] },
  7,
);
const earlier = { ...plain, labels: { [tenantLabel]: "sales" } };

test("is an ordinary network for agents", () => {
  const view = readFabricView(new Map([[key, earlier]]));
  const [network] = desiredOf(view, { name: "h1" } as FabricSelf, []).networks;
  expect(view.tenancy.isEmpty).toBe(true);
  expect(network).toEqual({
    name: "shop",
    pools: ["10.5.0.0/16"],
    backend: "auto",
    masquerade: true,
    policy: "open",
  });
});

test("takes any service, and its label can change but never gives it to a tenant", async () => {
  const { ask, call, add, root, store, registry } = await tenantFabric();
  await registry.applied((await store.txn({ success: [putRecord(key, earlier)] })).revision);
  const service = { Service: "db", Address: "10.5.0.2" };
  await ask(root, "PUT", "/v1/catalog/register", { Node: "n1", Address: "192.0.2.1", Service: service });
  await add("sales");
  expect((await ask(root, "GET", "/v1/heddle/tenants/sales")).networks).toMatchObject([{ name: "sales" }]);
  const update = (changes: object) => call(root, "PUT", "/v1/heddle/networks/shop", changes);
  expect((await update({ routedClients: "auto" })).text).toContain("remove the label first");
  for (const value of ["physics", null])
    expect(await update({ labels: { [tenantLabel]: value } })).toMatchObject({ status: 200 });
  expect((await update({ labels: { [tenantLabel]: "physics" } })).text).toContain("cannot change");
});

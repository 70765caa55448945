/** The servers write the members of the operator's sets by name. A successor gets them only with a confirmation. */
import { expect, test } from "vitest";
import { capabilities } from "../../../control/index.ts";
import { nodeRecord } from "../../../test/fixtures/api.ts";
import { policy } from "../../../test/fixtures/declared-fabric.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";
import { routesPart } from "../../routes/server/part.ts";

const tenants = "/v1/heddle/tenants";
const routes = [{ range: "10.0.5.0/24", via: ["s1"], networks: ["genomics", "physics"] }];
const policies = [policy("open", { ingress: [{}] }, { namespace: "physics" })];

async function withGateway() {
  const server = await tenantFabric();
  const { fabric, ...node } = nodeRecord("s1");
  const release = { version: "0.10.0", capabilities };
  await server.writer.upsertNode({ ...node, ...(fabric && { fabric: { ...fabric, release } }) });
  const admitted = async () => (await (await server.parts.get(routesPart)()).specs())[0]?.networks;
  return { ...server, admitted };
}

test.each([
  ["10.0.5.0/24 in routes", { routes }],
  ["physics/open in policies", { policies }],
  ["physics/password in keys", { keys: { "physics/password": "first" } }],
  ["physics-db in exports", { exports: ["physics-db"] }],
])("a successor is refused while a set has %s", async (member, sections) => {
  const { apply, ask, call, add, root } = await withGateway();
  await apply({ set: "site", ...sections });
  await ask(root, "DELETE", `${tenants}/physics`);
  const { text } = await call(root, "POST", tenants, { name: "physics" });
  expect(JSON.parse(text)).toMatchObject({
    code: "TENANT_NAMES_TAKEN",
    message: expect.stringContaining(`${member} of set site`),
  });
  await add("chem");
  await add("physics", { adopt: true });
});

test("the servers create a declared tenant again, with the members of other sets", async () => {
  const { apply, ask, root, restorer, admitted } = await withGateway();
  await apply({ set: "crews", tenants: [{ name: "lab" }], networks: [{ name: "lab", tenant: "lab" }] });
  await apply({ set: "site", routes: [{ ...routes[0], networks: ["lab"] }] });
  await ask(root, "DELETE", `${tenants}/lab`);
  await restorer.check();
  expect(await admitted()).toEqual(["lab"]);
});

/** The servers write the members of the operator's sets by name. A successor gets them only with a confirmation. */
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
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
  const release = { version: "0.10.0", capabilities: [] };
  await server.writer.upsertNode({ ...node, ...(fabric && { fabric: { ...fabric, release } }) });
  const admitted = async () => (await (await server.parts.get(routesPart)()).specs())[0]?.networks;
  const headers = { "x-consul-token": server.root };
  /** Returns a function that restores the snapshot, lets the servers write the sets, and returns the response. */
  const save = async () => {
    const saved = await server.handle({
      method: "GET",
      target: "/v1/snapshot?format=consul",
      headers,
      body: Buffer.of(),
    });
    const body = await buffer(saved.body as AsyncIterable<Uint8Array>);
    return async (query = "") => {
      const response = await server.handle({ method: "PUT", target: `/v1/snapshot${query}`, headers, body });
      await server.restorer.check();
      return String(response.body);
    };
  };
  return { ...server, admitted, save };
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

test("a restore leaves out a set that names the predecessor, and keeps the current one", async () => {
  const { apply, ask, add, root, save, admitted, value, registry } = await withGateway();
  await apply({ set: "site", routes, policies, keys: { "physics/password": "first" } });
  await apply({ set: "other", keys: { "genomics/color": "saved" } });
  const restore = await save();
  await apply({ set: "site", routes: [{ ...routes[0], networks: ["genomics"] }] });
  await apply({ set: "other", keys: { "genomics/color": "later" } });
  await ask(root, "DELETE", `${tenants}/physics`);
  await add("physics");
  const state = async () => [await admitted(), value("physics/password"), registry.networkPolicies().length];

  expect(await restore()).toContain("all of set site");
  expect(await state()).toEqual([["genomics"], undefined, 0]);
  expect([value("genomics/color"), (await ask(root, "GET", "/v1/heddle/sets")).length]).toEqual(["saved", 2]);

  await restore("?adopt");
  expect(await state()).toEqual([["genomics", "physics"], "first", 1]);
});

test("a restore does not admit a successor to a route, even if the tenant had no entry", async () => {
  const { apply, ask, add, root, save, admitted } = await withGateway();
  await apply({ set: "site", routes });
  const restore = await save();
  await apply({ set: "site" });
  await ask(root, "DELETE", `${tenants}/physics`);
  await add("physics");
  expect(await restore()).toContain("all of set site");
  expect(await admitted()).toBeUndefined();
});

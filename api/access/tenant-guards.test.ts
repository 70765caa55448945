/** Tests the access of a tenant's token and of the anonymous token to keys, sessions and queries. */
import { expect, test } from "vitest";
import { anonymousTokenId, Rights } from "../../registry/index.ts";
import { raiseLevel } from "../../test/fixtures/api.ts";
import { tenantFabric } from "../../test/fixtures/tenant-fabric.ts";

const session = { Node: "n1", NodeChecks: [] };
const ofTenant = (Name: string) => ({ TemplateName: "builtin/tenant", TemplateVariables: { Name } });

test("a refusal names the prefix that would work", async () => {
  const { call, physics } = await tenantFabric();
  expect((await call(physics, "PUT", "/v1/kv/app/color", "blue")).text).toMatch(
    /^Permission denied: .* tenant physics uses names that begin with "physics\/", such as "physics\/app\/color"$/,
  );
});

test("a tenant neither sees nor ends the sessions of others", async () => {
  const { call, ask, root, physics, genomics } = await tenantFabric();
  const create = async (token: string) => (await ask(token, "PUT", "/v1/session/create", session)).ID;
  const own = await create(physics);
  const others = [await create(genomics), await create(root)];
  for (const path of ["list", "node/n1"]) {
    const { text, headers } = await call(physics, "GET", `/v1/session/${path}`);
    expect(JSON.parse(text)).toMatchObject([{ ID: own }]);
    expect(headers).not.toHaveProperty("X-Consul-Results-Filtered-By-ACLs");
  }
  for (const id of others)
    for (const verb of ["destroy", "renew"])
      expect((await call(physics, "PUT", `/v1/session/${verb}/${id}`)).status).toBe(403);
  await ask(physics, "PUT", `/v1/session/destroy/${own}`);
  expect(await ask(root, "GET", "/v1/session/list")).toHaveLength(2);
});

test("no policy shows a tenant to the anonymous token or to another tenant, or makes a tenant an operator", async () => {
  const { call, ask, root, genomics } = await tenantFabric();
  const Policies = [{ Name: "global-management" }];
  await ask(root, "PUT", `/v1/acl/token/${anonymousTokenId}`, {
    Policies: [{ Name: "builtin/global-read-only" }],
  });
  const role = await ask(root, "PUT", "/v1/acl/role", { Name: "strong" });
  const { SecretID: strong } = await ask(root, "PUT", "/v1/acl/token", {
    Roles: [role],
    TemplatedPolicies: [ofTenant("physics")],
  });
  await ask(root, "PUT", `/v1/acl/role/${role.ID}`, { Name: "strong", Policies });
  await ask(root, "PUT", "/v1/kv/shared/color", "blue");
  await ask(genomics, "PUT", "/v1/kv/genomics/color", "red");
  await ask(genomics, "PUT", "/v1/event/fire/genomics-deploy");
  await ask(genomics, "POST", "/v1/query", { Name: "genomics-db", Service: { Service: "genomics-db" } });
  for (const token of ["", strong]) {
    expect(await ask(token, "GET", "/v1/kv/?keys&separator=/")).toEqual(["shared/"]);
    expect(await ask(token, "GET", "/v1/event/list")).toEqual([]);
    expect(await ask(token, "GET", "/v1/query")).toEqual([]);
    expect((await call(token, "GET", "/v1/query/genomics-db/execute")).status).toBe(404);
    expect((await call(token, "PUT", "/v1/txn", [{ KV: { Verb: "get-tree", Key: "gen" } }])).text).toContain(
      "Permission denied",
    );
    expect((await call(token, "POST", "/v1/query", { Service: { Service: "db" } })).status).toBe(403);
  }
  for (const path of ["/v1/kv/?recurse", "/v1/kv/genomics?recurse", "/v1/heddle/networks/default"])
    expect((await call(strong, "DELETE", path)).status).toBe(403);
  expect((await call(strong, "GET", "/v1/acl/tokens")).status).toBe(403);
});

test("a token belongs to one tenant that exists", async () => {
  const { call, ask, root } = await tenantFabric();
  const create = (token: object) => call(root, "PUT", "/v1/acl/token", token);
  expect((await create({ TemplatedPolicies: [ofTenant("astro")] })).text).toContain('no tenant "astro"');
  expect((await create({ TemplatedPolicies: ["physics", "genomics"].map(ofTenant) })).text).toContain(
    "two tenants",
  );
  const { ID } = await ask(root, "PUT", "/v1/acl/role", {
    Name: "lab",
    TemplatedPolicies: [ofTenant("genomics")],
  });
  const { SecretID } = JSON.parse(
    (await create({ Roles: [{ ID }], TemplatedPolicies: [ofTenant("physics")] })).text,
  );
  for (const key of ["physics/a", "genomics/a"])
    expect((await call(SecretID, "PUT", `/v1/kv/${key}`)).status).toBe(403);
});

test("the rights of a tenant's token grant nothing without its tenant", async () => {
  const { ask, physics } = await tenantFabric();
  const { tenant, ...known } = await ask(physics, "GET", "/v1/heddle/acl/rights");
  expect(new Rights({ ...known, tenant }).allows("service", "physics-db", "write")).toBe(true);
  expect(new Rights(known).allows("service", "physics-db", "read")).toBe(false);
});

test("a tenant's session does not change the operator's check that follows its name", async () => {
  const fabric = await tenantFabric();
  const { ask, root, physics } = fabric;
  await raiseLevel(fabric);
  const Check = { CheckID: "tied", Type: "session", Definition: { SessionName: "alive" } };
  await ask(root, "PUT", "/v1/catalog/register", { Node: "worker", Address: "192.0.2.8", Check });
  await ask(physics, "PUT", "/v1/session/create", { Node: "worker", Name: "alive", NodeChecks: [] });
  expect(await ask(root, "GET", "/v1/health/node/worker")).toMatchObject([{ Status: "critical" }]);
});

test("a tenant's query names its services with the prefix, because `db` would be the operator's", async () => {
  const { call, ask, physics } = await tenantFabric();
  const query = (Service: object) => ({ Name: "physics-q", Service: { Service: "physics-db", ...Service } });
  const refused = expect.stringContaining('"db" is no service of tenant physics');
  const wrong = [{ Service: "db" }, { Failover: { Targets: [{ Service: "db" }] } }].map(query);
  for (const body of wrong) expect((await call(physics, "POST", "/v1/query", body)).text).toEqual(refused);
  const { ID } = await ask(physics, "POST", "/v1/query", query({}));
  for (const body of wrong)
    expect((await call(physics, "PUT", `/v1/query/${ID}`, body)).text).toEqual(refused);
  // biome-ignore lint/suspicious/noTemplateCurlyInString: templates of queries have this syntax
  const template = { ...query({ Service: "${name.full}" }), Template: { Type: "name_prefix_match" } };
  expect((await call(physics, "PUT", `/v1/query/${ID}`, template)).status).toBe(200);
});

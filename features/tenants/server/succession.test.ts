/** A tenant is more than its name: nothing of it reaches a successor, or anybody else after its record is gone. */
import { expect, test, vi } from "vitest";
import { tenantLabel, tenantsPrefix } from "../../../base/tenancy/index.ts";
import { failoversPrefix } from "../../../control/index.ts";
import { anonymousTokenId, assertLoginShare, noGrants } from "../../../registry/index.ts";
import { putRecord } from "../../../store/index.ts";
import { policy } from "../../../test/fixtures/declared-fabric.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";

const tenants = "/v1/heddle/tenants";

async function fabricWithData() {
  const fabric = await tenantFabric();
  const { ask, root, physics, registry, handle } = fabric;
  const Rules =
    'key_prefix "" { policy = "read" } service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }';
  const { ID } = await ask(root, "PUT", "/v1/acl/policy", { Name: "read-all", Rules });
  await ask(root, "PUT", `/v1/acl/token/${anonymousTokenId}`, { Policies: [{ ID }] });
  const since = registry.index;
  await ask(physics, "PUT", "/v1/kv/physics/password", "first");
  const Service = { Service: "physics-first", Address: "10.60.0.5" };
  await ask(root, "PUT", "/v1/catalog/register", { Node: "n1", SkipNodeUpdate: true, Service });
  /** Returns the events since the tenant's first write, up to one that names `last`. */
  const replay = async (token: string, what: string, last: string) => {
    const target = `/v1/heddle/watch/${what}?since=${since}`;
    const { body } = await handle({
      method: "GET",
      target,
      headers: { "x-consul-token": token },
      body: Buffer.of(),
    });
    let text = "";
    for await (const part of body as AsyncIterable<Uint8Array>) {
      text += Buffer.from(part);
      if (text.includes(last)) break;
    }
    return text;
  };
  const register = (name: string, Address: string) =>
    ask(root, "PUT", "/v1/catalog/register", {
      Node: "n1",
      SkipNodeUpdate: true,
      Service: { Service: name, Address },
    });
  const loseRecord = async () => {
    const { revision } = await fabric.store.txn({
      success: [{ op: "delete", key: `${tenantsPrefix}physics` }],
    });
    await registry.applied(revision);
  };
  return { ...fabric, replay, register, loseRecord };
}

test("an event stream shows a successor nothing of its predecessor", async () => {
  const { ask, add, root, physics, replay, register } = await fabricWithData();
  expect(await replay(physics, "kv/", "physics/password")).toContain(btoa("first"));
  await ask(root, "DELETE", `${tenants}/physics`);
  const successor = await add("physics", { network: { pools: [{ cidr: "10.60.0.0/16" }] } });
  await ask(successor, "PUT", "/v1/kv/physics/last", "second");
  await register("physics-last", "10.60.0.6");
  expect(await replay(successor, "kv/", "physics/last")).not.toContain("password");
  expect(await replay(successor, "services", "physics-last")).not.toContain("physics-first");
  expect(await replay(root, "kv/", "physics/last")).toContain("password");
});

test("the entries of the removed tenants do not become the operator's in an event stream", async () => {
  const { ask, root, replay, register } = await fabricWithData();
  for (const name of ["physics", "genomics"]) await ask(root, "DELETE", `${tenants}/${name}`);
  await ask(root, "PUT", "/v1/kv/last", "1");
  await register("last", "192.0.2.5");
  expect(await replay("", "kv/", "last")).not.toContain("password");
  expect(await replay("", "services", "last")).not.toContain("physics");
});

test("a removal forgets the failover policies of the tenant's services", async () => {
  const { ask, root, store } = await fabricWithData();
  const keys = ["genomics-db", "physics-db"].map((name) => failoversPrefix + name);
  await store.txn({ success: keys.map((key) => putRecord(key, { policy: "dc2", goneAtMs: Date.now() })) });
  await ask(root, "DELETE", `${tenants}/physics`);
  expect((await store.range(failoversPrefix)).items.map(({ key }) => key)).toEqual([keys[0]]);
});

test("a tenant whose record is lost stays hidden, and its name is taken", async () => {
  const { ask, call, root, physics, loseRecord } = await fabricWithData();
  await loseRecord();
  expect(await ask("", "GET", "/v1/catalog/services")).not.toHaveProperty("physics-first");
  for (const token of ["", physics])
    expect((await call(token, "GET", "/v1/kv/physics/password")).status).toBe(403);
  const network = { name: "physics-open", pools: [{ cidr: "10.70.0.0/16" }] };
  expect((await call(root, "POST", "/v1/heddle/networks", network)).text).toContain(
    "belongs to tenant physics",
  );
});

test("the adoption of a lost tenant revokes the tokens from before, which may be a predecessor's", async () => {
  const { ask, call, add, root, physics, loseRecord } = await fabricWithData();
  await loseRecord();
  expect((await call(root, "POST", tenants, { name: "physics" })).text).toContain("1 key (physics/password)");
  const adopted = await add("physics", { adopt: true });
  expect(await ask(adopted, "GET", tenants)).toMatchObject([
    { tokens: 1, networks: [{ pools: ["10.60.0.0/16"] }] },
  ]);
  expect((await call(physics, "GET", "/v1/kv/physics/password")).text).toContain("ACL not found");
});

test("a lost tenant can be removed", async () => {
  const { ask, root, registry, loseRecord } = await fabricWithData();
  await loseRecord();
  await ask(root, "DELETE", `${tenants}/physics`);
  await registry.barrier();
  expect([[...registry.tenancy.tenants.keys()], registry.kvKeys("physics/")]).toEqual([["genomics"], []]);
});

test("a new tenant gets no history of a key that the operator has deleted", async () => {
  const { ask, call, add, root } = await fabricWithData();
  await ask(root, "PUT", "/v1/heddle/history-rules/", {});
  await ask(root, "PUT", "/v1/kv/billing/password", "secret");
  await ask(root, "DELETE", "/v1/kv/billing/password");
  expect((await call(root, "POST", tenants, { name: "billing" })).text).toContain(
    "deleted key (billing/password)",
  );
  const token = await add("billing", { adopt: true, network: { pools: [{ cidr: "10.62.0.0/16" }] } });
  expect(await ask(token, "GET", "/v1/heddle/history/billing/password")).toEqual([]);
});

test("only an addition and a removal read the history of keys, and a removal deletes it in batches", async () => {
  const { ask, add, root, registry, store } = await fabricWithData();
  await ask(root, "PUT", "/v1/heddle/history-rules/", {});
  for (let key = 0; key < 50; key++) await ask(root, "PUT", `/v1/kv/physics/${key}`, "1");
  await ask(root, "DELETE", "/v1/kv/physics/?recurse");
  const scans = vi.spyOn(registry.history, "keys");
  await ask(root, "GET", tenants);
  expect(scans).toHaveBeenCalledTimes(0);
  await add("billing");
  expect(scans).toHaveBeenCalledTimes(1);
  const txn = vi.spyOn(store, "txn");
  await ask(root, "DELETE", `${tenants}/physics`);
  expect(
    txn.mock.calls.filter(([{ success }]) => success?.some(({ op }) => op === "delete")).length,
  ).toBeLessThan(25);
  expect((await store.range("kv-history/physics/")).items).toEqual([]);
});

test("a policy of the operator that admits a tenant's name is listed for its successor", async () => {
  const { ask, call, root } = await fabricWithData();
  const from = [{ namespaceSelector: { matchLabels: { [tenantLabel]: "physics" } } }];
  await ask(root, "POST", "/v1/heddle/policies", [
    policy("db", { ingress: [{ from }] }, { namespace: "default" }),
  ]);
  await ask(root, "DELETE", `${tenants}/physics`);
  expect((await call(root, "POST", tenants, { name: "physics" })).text).toContain(
    "1 policy (default/db) would admit",
  );
});

async function fabricWithLogins() {
  const fabric = await fabricWithData();
  const { ask, root, registry, acl } = fabric;
  const TemplatedPolicies = [{ TemplateName: "builtin/tenant", TemplateVariables: { Name: "physics" } }];
  const role = await ask(root, "PUT", "/v1/acl/role", { Name: "ci", TemplatedPolicies });
  const method = { id: "ci", name: "ci", type: "jwt", description: "", config: {} };
  await acl?.writer.authMethods.create({ ...method, displayName: "", tokenLocality: "", tokenTtlMs: 0 });
  const bind = (id: string, selector: string, bindType: string, bindName: string, bindVariable = "") =>
    acl?.writer.bindingRules.create({
      id,
      description: "",
      authMethod: "ci",
      selector,
      bindType: bindType as "role",
      bindName,
      bindVariable,
    });
  const rules = () => registry.acl.bindingRules.list().map(({ id }) => id);
  return { ...fabric, role, bind, rules };
}

test("a removal deletes the binding rules for the tenant's roles and services, and those for the same logins", async () => {
  const { ask, root, bind, rules } = await fabricWithLogins();
  await bind("role", "value.team == a", "role", "ci");
  await bind("share", "value.team == a", "policy", "read-all");
  await bind("service", "value.job == b", "service", "physics-web");
  await bind("other", "value.team == c", "policy", "read-all");
  await ask(root, "DELETE", `${tenants}/physics`);
  expect(rules()).toEqual(["other"]);
});

test("a tenant stays while the logins of a rule that computes its role would keep another rule's policy", async () => {
  const { ask, call, root, bind } = await fabricWithLogins();
  const TemplatedPolicies = [{ TemplateName: "builtin/tenant", TemplateVariables: { Name: "physics" } }];
  const role = await ask(root, "PUT", "/v1/acl/role", { Name: "ci-physics", TemplatedPolicies });
  const share = "00000000-0000-4000-8000-000000000001";
  await bind("role", "value.team != x", "role", `ci-$\{value.team}`);
  await bind(share, "value.team != x", "policy", "read-all");
  for (const path of [`${tenants}/physics`, `/v1/acl/role/${role.ID}`])
    expect((await call(root, "DELETE", path)).text).toContain(`delete /v1/acl/binding-rule/${share}`);
  await ask(root, "DELETE", `${tenants}/genomics`);
  await ask(root, "DELETE", `/v1/acl/binding-rule/${share}`);
  await ask(root, "DELETE", `${tenants}/physics`);
});

test("a binding rule keeps its tenant while its logins would keep the policy of another one", async () => {
  const { ask, call, root, bind, rules } = await fabricWithLogins();
  const idOf = (n: number) => `00000000-0000-4000-8000-00000000000${n}`;
  const pathOf = (n: number) => `/v1/acl/binding-rule/${idOf(n)}`;
  await bind(idOf(1), "value.team == a", "role", "ci");
  await bind(idOf(2), "value.team == a", "policy", "read-all");
  expect((await call(root, "DELETE", pathOf(1))).text).toContain(`first delete ${pathOf(2)}`);
  await ask(root, "DELETE", pathOf(2));
  await ask(root, "DELETE", pathOf(1));
  expect(rules()).toEqual([]);
});

test.each([
  ["a template", "templated-policy", "builtin/dns"],
  ["a service", "service", "web"],
  ["a computed role of the operator", "role", `share-$\{value.team}`],
])("no step takes a login's tenant beside a rule for %s", async (_, type, name) => {
  const { ask, call, root, role, bind } = await fabricWithLogins();
  const id = "00000000-0000-4000-8000-000000000001";
  await ask(root, "PUT", "/v1/acl/role", { Name: "share-a", Policies: [{ Name: "read-all" }] });
  await bind(id, "value.team == a", "role", `c$\{value.job}`);
  await bind("beside", "value.team == a", type, name);
  for (const refused of [
    await call(root, "PUT", `/v1/acl/role/${role.ID}`, { ...role, Name: "renamed" }),
    await call(root, "DELETE", `/v1/acl/binding-rule/${id}`),
    await call(root, "DELETE", `${tenants}/physics`),
  ])
    expect(refused.text).toContain("first delete /v1/acl/binding-rule/beside");
});

test("a rule that computes the roles of tenants and of the operator, as Nomad's does, prevents no removal", async () => {
  const { ask, root, bind } = await fabricWithLogins();
  await ask(root, "PUT", "/v1/acl/role", { Name: "cd", Policies: [{ Name: "read-all" }] });
  await bind("tasks", "value.task != x", "role", `c$\{value.namespace}`);
  expect(await ask(root, "DELETE", `${tenants}/physics`)).toBeDefined();
});

test("a rule that computes its tenant, and selects the predecessor's name, needs an adoption", async () => {
  const { ask, call, root, bind } = await fabricWithLogins();
  await bind("team", "value.team == physics", "templated-policy", "builtin/tenant", `$\{value.team}`);
  await ask(root, "DELETE", `${tenants}/physics`);
  expect((await call(root, "POST", tenants, { name: "physics" })).text).toContain(
    "1 binding rule (team) would admit logins",
  );
});

test("a removal that continues after a stall leaves the successor alone", async () => {
  const { ask, call, add, root, physics, writer, registry } = await fabricWithData();
  await ask(physics, "PUT", "/v1/session/create", { Node: "n1", NodeChecks: [], Checks: [] });
  const stalled = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  vi.spyOn(writer, "endSession").mockImplementationOnce(async () => {
    stalled.resolve();
    await resumed.promise;
    return undefined as never;
  });
  const first = call(root, "DELETE", `${tenants}/physics`);
  await stalled.promise;
  await ask(root, "DELETE", `${tenants}/physics`);
  const successor = await add("physics", { network: { pools: [{ cidr: "10.60.0.0/16" }] } });
  await ask(successor, "PUT", "/v1/kv/physics/data", "second");
  resumed.resolve();
  expect((await first).text).toContain("another request has added, changed or removed it");
  expect(registry.kvKeys("physics/")).toEqual(["physics/data"]);
  expect(await ask(successor, "GET", `${tenants}/physics`)).toMatchObject({
    networks: [{ name: "physics" }],
  });
});

test("a role keeps its tenant while a token or a login would keep other rights without it", async () => {
  const { ask, call, root, role, bind } = await fabricWithLogins();
  const path = `/v1/acl/role/${role.ID}`;
  const token = await ask(root, "PUT", "/v1/acl/token", { Roles: [role], Policies: [{ Name: "read-all" }] });
  for (const refused of [await call(root, "DELETE", path), await call(root, "PUT", path, { Name: "ci" })])
    expect(refused.text).toContain("1 token would leave tenant physics");
  await ask(root, "DELETE", `/v1/acl/token/${token.AccessorID}`);
  await bind("00000000-0000-4000-8000-000000000001", "", "role", "ci");
  expect((await call(root, "DELETE", path)).text).toContain("the logins of a binding rule would leave");
  await ask(root, "DELETE", "/v1/acl/binding-rule/00000000-0000-4000-8000-000000000001");
  await ask(root, "PUT", "/v1/acl/token", { Roles: [role] });
  await ask(root, "DELETE", path);
});

test("the logins of a tenant get only its share of the tokens", async () => {
  const { registry, role } = await fabricWithLogins();
  const login = (roles: string[], max: number) => () =>
    assertLoginShare({ ...noGrants, roles }, registry.acl, max);
  expect(login([role.ID], 1)).toThrow("tenant physics has its maximum of 1 tokens");
  for (const fits of [login([role.ID], 2), login([], 1)]) expect(fits).not.toThrow();
});

test("a login gets its token although a policy asks for too much", async () => {
  const { ask, root, role, acl } = await fabricWithLogins();
  const { ID } = await ask(root, "PUT", "/v1/acl/policy", { Name: "much", Rules: 'operator = "write"' });
  const spec = { ...noGrants, policies: [ID], roles: [role.ID], local: true, description: "" };
  await expect(acl?.writer.createToken(spec)).rejects.toThrow("which a tenant cannot get");
  expect(await acl?.writer.createToken({ ...spec, authMethod: "ci" })).toHaveProperty("secret");
});

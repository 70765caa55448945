/** Tests the policies beside `builtin/tenant`: those that restrict, those that share, and those that ask for too much. */
import { expect, test } from "vitest";
import { wordsOf } from "../../base/problems/index.ts";
import { narrowedTokens, tenantTokenProblems } from "../../registry/index.ts";
import { tenantFabric } from "../../test/fixtures/tenant-fabric.ts";

const ofPhysics = { TemplateName: "builtin/tenant", TemplateVariables: { Name: "physics" } };
const rule = (kind: string, name: string, access: string) => `${kind} "${name}" { policy = "${access}" }\n`;
const closed = {
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "closed", namespace: "physics" },
  spec: { podSelector: {} },
};

async function open() {
  const fabric = await tenantFabric();
  const { ask, call, root } = fabric;
  let policies = 0;
  const policy = (Rules: string) => ask(root, "PUT", "/v1/acl/policy", { Name: `p${++policies}`, Rules });
  const create = async (rules: string) =>
    call(root, "PUT", "/v1/acl/token", { TemplatedPolicies: [ofPhysics], Policies: [await policy(rules)] });
  const narrowed = async (rules: string) => {
    const { status, text } = await create(rules);
    expect(status, text).toBe(200);
    return JSON.parse(text);
  };
  const statusOf = async (...request: Parameters<typeof call>) => (await call(...request)).status;
  return { ...fabric, policy, create, narrowed, statusOf };
}

test("a policy with `read` for the tenant's prefix leaves a token that reads, and the refusal says why", async () => {
  const { ask, call, narrowed, physics } = await open();
  const { SecretID } = await narrowed(rule("key_prefix", "physics/", "read"));
  await ask(physics, "PUT", "/v1/kv/physics/a", "1");
  expect(await ask(SecretID, "GET", "/v1/kv/physics/a?raw")).toBe(1);
  expect((await call(SecretID, "PUT", "/v1/kv/physics/a", "2")).text).toMatch(
    /^Permission denied: .* a policy restricts it/,
  );
});

const session = ["PUT", "/v1/session/create", { Node: "n1", NodeChecks: [] }] as const;
const register = {
  Node: "n1",
  SkipNodeUpdate: true,
  Service: { Service: "physics-db", Address: "10.60.0.5" },
};

test.each([
  [rule("key_prefix", "", "deny"), "PUT", "/v1/kv/physics/a", "1"],
  [rule("key_prefix", "phys", "deny"), "GET", "/v1/kv/physics/a", undefined],
  [rule("key", "physics/a", "read"), "DELETE", "/v1/kv/physics/?recurse", undefined],
  [rule("service_prefix", "PHYSICS-", "read"), "PUT", "/v1/catalog/register", register],
  [rule("event_prefix", "physics-", "read"), "PUT", "/v1/event/fire/physics-deploy", ""],
  [
    rule("query_prefix", "physics-", "read"),
    "POST",
    "/v1/query",
    { Name: "physics-q", Service: { Service: "physics-a" } },
  ],
  [rule("session_prefix", "", "read"), ...session],
  [rule("session", "n1", "deny"), ...session],
  ['operator = "read"', "POST", "/v1/heddle/policies", [closed]],
  ['operator = "read"', "POST", "/v1/heddle/apply", { declaration: { set: "physics-a" } }],
  ['operator = "deny"', "GET", "/v1/heddle/networks", undefined],
  [rule("agent_prefix", "", "deny"), "GET", "/v1/agent/self", undefined],
  [rule("node_prefix", "", "deny"), "GET", "/v1/agent/self", undefined],
] as const)("%s refuses %s %s", async (rules, method, target, body) => {
  const { narrowed, statusOf, physics } = await open();
  expect(await statusOf((await narrowed(rules)).SecretID, method, target, body)).toBe(403);
  expect([200, 204, 404]).toContain(await statusOf(physics, method, target, body));
});

test("a longer rule opens a part of a prefix that is denied", async () => {
  const { narrowed, statusOf } = await open();
  const { SecretID } = await narrowed(
    rule("key_prefix", "", "deny") + rule("key_prefix", "physics/ci/", "write"),
  );
  expect(await statusOf(SecretID, "PUT", "/v1/kv/physics/ci/a")).toBe(200);
  expect(await statusOf(SecretID, "PUT", "/v1/kv/physics/a")).toBe(403);
});

test("`read` for a shorter prefix shares the operator's keys, and the response warns that it restricts nothing", async () => {
  const { ask, narrowed, statusOf, root, registry } = await open();
  const { SecretID, HeddleWarnings } = await narrowed(rule("key_prefix", "", "read"));
  await ask(root, "PUT", "/v1/kv/shared/a", "1");
  expect(await statusOf(SecretID, "GET", "/v1/kv/shared/a")).toBe(200);
  expect(await statusOf(SecretID, "PUT", "/v1/kv/physics/a")).toBe(200);
  expect([...narrowedTokens(registry.acl)]).toEqual([]);
  const [, advised = ""] = /; to restrict its own names, add (.*)$/.exec(HeddleWarnings[0]) ?? [];
  const reader = await narrowed(rule("key_prefix", "", "read") + advised);
  expect(reader.HeddleWarnings).toBeUndefined();
  expect(await statusOf(reader.SecretID, "PUT", "/v1/kv/physics/a")).toBe(403);
  expect([...narrowedTokens(registry.acl)]).toEqual([reader.AccessorID]);
});

test("the template builtin/dns shows a team the operator's services, and none of another tenant", async () => {
  const { ask, root, genomics, physics } = await open();
  const add = (token: string, Service: string, Address: string) =>
    ask(token, "PUT", "/v1/catalog/register", { ...register, Service: { Service, Address } });
  await add(root, "kafka", "192.0.2.9");
  await add(genomics, "genomics-db", "10.61.0.5");
  const TemplatedPolicies = [ofPhysics, { TemplateName: "builtin/dns" }];
  const { SecretID, HeddleWarnings } = await ask(root, "PUT", "/v1/acl/token", { TemplatedPolicies });
  expect(HeddleWarnings).toBeUndefined();
  expect(await ask(physics, "GET", "/v1/catalog/services")).toEqual({});
  const names = Object.keys(await ask(SecretID, "GET", "/v1/catalog/services"));
  expect(names.filter((name) => name !== "consul")).toEqual(["kafka"]);
});

test("a rule that denies a service also hides its name in the tenant's problems", async () => {
  const { ask, call, narrowed, physics } = await open();
  const Check = { CheckID: "physics-db", Name: "db", ServiceID: "physics-db", Status: "critical" };
  await ask(physics, "PUT", "/v1/catalog/register", { ...register, Check });
  const { SecretID } = await narrowed(rule("service", "physics-db", "deny"));
  expect((await call(physics, "GET", "/v1/heddle/tenants/physics")).text).toContain("physics-db");
  expect((await call(SecretID, "GET", "/v1/heddle/tenants/physics")).text).not.toContain("physics-db");
});

test.each([
  'operator = "write"',
  'acl = "read"',
  rule("agent_prefix", "", "read"),
  rule("node", "n1", "write"),
  rule("key_prefix", "genomics/", "read"),
  rule("service", "Genomics-db", "read"),
])("a token or role of a tenant is refused with %s", async (rules) => {
  const { ask, call, policy, narrowed, root } = await open();
  const Policies = [await policy(rules)];
  const role = await ask(root, "PUT", "/v1/acl/role", { Name: "strong", Policies });
  const TemplatedPolicies = [ofPhysics];
  const ofTenant = await ask(root, "PUT", "/v1/acl/role", { Name: "team", TemplatedPolicies });
  for (const [path, body] of [
    ["token", { TemplatedPolicies, Policies }],
    ["token", { TemplatedPolicies, Roles: [role] }],
    ["token", { Policies, Roles: [ofTenant] }],
    [`token/${(await narrowed("")).AccessorID}`, { TemplatedPolicies, Policies }],
    ["role", { Name: "new", TemplatedPolicies, Policies }],
    [`role/${role.ID}`, { Name: "strong", TemplatedPolicies, Policies }],
  ] as const)
    expect((await call(root, "PUT", `/v1/acl/${path}`, body)).text).toMatch(/policy p1 has .* cannot get/s);
});

test("a policy that grows later has no effect, and is reported until the fix is applied", async () => {
  const { ask, policy, narrowed, statusOf, root, registry } = await open();
  const { SecretID, AccessorID, Policies } = await narrowed("");
  const Rules = `operator = "write"\nacl = "write"\n${rule("key_prefix", "genomics/", "write")}`;
  await ask(root, "PUT", `/v1/acl/policy/${Policies[0].ID}`, { Name: "p1", Rules });
  for (const target of ["/v1/heddle/nodes", "/v1/acl/tokens", "/v1/kv/genomics/a"])
    expect(await statusOf(SecretID, "GET", target)).toBe(403);
  expect(await statusOf(SecretID, "PUT", "/v1/kv/physics/a")).toBe(200);
  expect(tenantTokenProblems(registry.acl, "genomics")).toEqual([]);
  const code = "tenant-policy-without-effect";
  expect(tenantTokenProblems(registry.acl, "physics").map((facts) => wordsOf({ code, facts }))).toEqual([
    {
      summary: `policy p1 grants more than tenant physics can have, without effect on token ${AccessorID}`,
      fix: expect.stringContaining(`\`heddle acl token update ${AccessorID} --policy NAME\``),
    },
  ]);
  const fixed = { TemplatedPolicies: [ofPhysics], Policies: [await policy("")] };
  await ask(root, "PUT", `/v1/acl/token/${AccessorID}`, fixed);
  expect(tenantTokenProblems(registry.acl, "physics")).toEqual([]);
});

test("a token that has builtin/global-read-only through a role writes nothing", async () => {
  const { ask, statusOf, root } = await open();
  const role = await ask(root, "PUT", "/v1/acl/role", { Name: "audit" });
  const { SecretID } = await ask(root, "PUT", "/v1/acl/token", {
    TemplatedPolicies: [ofPhysics],
    Roles: [role],
  });
  const Policies = [{ Name: "builtin/global-read-only" }];
  await ask(root, "PUT", `/v1/acl/role/${role.ID}`, { Name: "audit", Policies });
  expect(await statusOf(SecretID, "PUT", "/v1/kv/physics/a")).toBe(403);
});

test("a token with `operator = read` plans a set", async () => {
  const { ask, narrowed } = await open();
  const { SecretID } = await narrowed(`operator = "read"\n${rule("key_prefix", "physics/", "read")}`);
  const declaration = { set: "physics-a", keys: { "physics/a": "1" }, policies: [closed] };
  expect((await ask(SecretID, "POST", "/v1/heddle/plan", { declaration })).steps).toHaveLength(2);
});

test("/v1/agent/self tells a tenant the node's name and datacenter, and neither counts nor settings", async () => {
  const { ask, physics, root } = await open();
  const { Config, Stats, Meta, DebugConfig } = await ask(physics, "GET", "/v1/agent/self");
  const { HeddleVersion: _, ...shared } = (await ask(root, "GET", "/v1/agent/self")).Config;
  expect(Config).toEqual(shared);
  expect([Object.keys(Stats), Meta]).toEqual([["build"], {}]);
  expect(Object.keys(DebugConfig)).toEqual(["Datacenter", "NodeName", "SessionTTLMin", "EnableDebug"]);
});

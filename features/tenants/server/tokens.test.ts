/** Tests the tokens that a team creates, lists and revokes itself. */
import { expect, onTestFinished, test } from "vitest";
import { systemClock as clock } from "../../../base/clock/index.ts";
import { recordKey } from "../../../registry/acl/acl-codec.ts";
import { AclSweeper, AclWriter, noGrants } from "../../../registry/index.ts";
import { putRecord, RunningTime } from "../../../store/index.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";
import type { NewTenantToken, TenantToken } from "../shapes.ts";

const path = "/v1/heddle/tenant-tokens";
const ofTenant = (Name: string) => [{ TemplateName: "builtin/tenant", TemplateVariables: { Name } }];

async function open() {
  const fabric = await tenantFabric();
  const { ask, call, root, physics } = fabric;
  const create = (token: string, spec: object = {}): Promise<NewTenantToken> =>
    ask(token, "POST", path, spec);
  const list = (token: string): Promise<TenantToken[]> => ask(token, "GET", path);
  const codeOf = async (...request: Parameters<typeof call>) =>
    JSON.parse((await call(...request)).text).code;
  const writes = async (token: string) => (await call(token, "PUT", "/v1/kv/physics/a", "1")).status === 200;
  const exists = async (token: string) => (await call(token, "GET", "/v1/acl/token/self")).status === 200;
  const { AccessorID: first } = await ask(physics, "GET", "/v1/acl/token/self");
  const restrictFirst = async (Rules: string) => {
    const Policies = [await ask(root, "PUT", "/v1/acl/policy", { Name: "further", Rules })];
    await ask(root, "PUT", `/v1/acl/token/${first}`, { TemplatedPolicies: ofTenant("physics"), Policies });
  };
  return { ...fabric, create, list, codeOf, writes, exists, first, restrictFirst };
}

test("a team creates a token, lists it without its secret, and revokes it", async () => {
  const { ask, call, create, list, writes, exists, physics, first } = await open();
  const { id, secret } = await create(physics, { description: "CI" });
  expect(await writes(secret)).toBe(true);
  expect(await list(secret)).toMatchObject([
    { id: first, origin: "operator", current: false },
    { id, origin: "team", creator: first, description: "CI", readOnly: false, current: true },
  ]);
  const { text } = await call(secret, "GET", path);
  for (const each of [secret, physics]) expect(text).not.toContain(each);
  await ask(physics, "DELETE", `${path}/${id}`);
  expect(await exists(secret)).toBe(false);
});

test("a read-only token reads, and neither writes nor creates nor revokes; its clone is the same", async () => {
  const { ask, create, codeOf, writes, physics, root, first } = await open();
  await writes(physics);
  for (const token of [
    await create(physics, { readOnly: true }),
    await create(root, { tenant: "physics", readOnly: true }),
  ]) {
    expect(await ask(token.secret, "GET", "/v1/kv/physics/a?raw")).toBe(1);
    await ask(token.secret, "GET", "/v1/heddle/tenants/physics");
    expect(await writes(token.secret)).toBe(false);
    expect(await codeOf(token.secret, "POST", path, {})).toBe("REGISTRY_PERMISSION_DENIED");
    expect(await codeOf(token.secret, "DELETE", `${path}/${first}`)).toBe("REGISTRY_PERMISSION_DENIED");
    expect(await writes((await ask(root, "PUT", `/v1/acl/token/${token.id}/clone`)).SecretID)).toBe(false);
    await ask(root, "PUT", `/v1/acl/token/${token.id}`, { TemplatedPolicies: ofTenant("physics") });
    expect(await writes(token.secret)).toBe(false);
  }
});

test("a token follows the later policies of its creator, and takes none of its own", async () => {
  const { ask, call, create, writes, restrictFirst, physics, root } = await open();
  const { id, secret } = await create((await create(physics)).secret);
  await ask(root, "PUT", "/v1/kv/shared/a", "1");
  await restrictFirst('key_prefix "physics/" { policy = "read" }\nkey_prefix "shared/" { policy = "read" }');
  expect(await writes(secret)).toBe(false);
  expect(await ask(secret, "GET", "/v1/kv/shared/a?raw")).toBe(1);
  expect((await ask(secret, "GET", path)).at(-1)).toMatchObject({ id, restricted: true });
  const update = { TemplatedPolicies: ofTenant("physics"), Policies: [{ Name: "further" }] };
  expect((await call(root, "PUT", `/v1/acl/token/${id}`, update)).text).toContain("policies of its creator");
  expect((await call(root, "PUT", `/v1/acl/token/${id}`, {})).text).toContain("must keep builtin/tenant");
});

test.each([{ Policies: [{ Name: "global-management" }] }, { TemplatedPolicies: ofTenant("genomics") }])(
  "no update takes a token from its tenant, and after one by an earlier release its descendants have no rights: %j",
  async (grants) => {
    const { ask, call, create, physics, root, first, store, registry } = await open();
    const { secret } = await create(physics);
    const refusal = await call(root, "PUT", `/v1/acl/token/${first}`, grants);
    expect(refusal.text).toContain("must keep builtin/tenant:physics");
    const other = registry.acl.tokens.get((await ask(root, "PUT", "/v1/acl/token", grants)).AccessorID);
    const left = {
      ...registry.acl.tokens.get(first),
      policies: other?.policies,
      templates: other?.templates,
    };
    await store.txn({ success: [putRecord(recordKey("tokens", first), left)] });
    await registry.barrier();
    for (const key of ["physics/a", "genomics/a", "a"])
      expect((await call(secret, "PUT", `/v1/kv/${key}`)).status).toBe(403);
  },
);

test("a token expires no later than its creator", async () => {
  const { create, physics } = await open();
  const { secret, createdAtMs, expiresAtMs = 0 } = await create(physics, { ttlMs: 3_600_000 });
  expect(expiresAtMs - createdAtMs).toBeCloseTo(3_600_000, -3);
  for (const spec of [{}, { ttlMs: 7_200_000 }])
    expect(await create(secret, spec)).toMatchObject({ expiresAtMs });
  expect((await create(secret, { ttlMs: 60_000 })).expiresAtMs).toBeLessThan(expiresAtMs);
});

test("deleting a token revokes its whole tree at once, a new token with its ID revives none, and the records go", async () => {
  const { ask, create, codeOf, exists, physics, root, first, registry, store } = await open();
  const writer = new AclWriter({ store, registry, clock });
  const ages = new RunningTime(store, clock);
  const sweeper = new AclSweeper({ registry, writer, ages, clock, onFailure: () => expect.unreachable() });
  onTestFinished(() => sweeper.close());
  const chain = [physics];
  for (let level = 1; level <= 4; level++) chain.push((await create(chain.at(-1) ?? "")).secret);
  expect(await codeOf(chain.at(-1) ?? "", "POST", path, {})).toBe("TENANT_TOKEN_REFUSED");
  await ask(root, "DELETE", `/v1/acl/token/${first}`);
  await ask(root, "PUT", "/v1/acl/token", { AccessorID: first, TemplatedPolicies: ofTenant("physics") });
  for (const secret of chain) expect(await exists(secret)).toBe(false);
  await expect
    .poll(() => chain.filter((secret) => registry.acl.tokens.find(secret)), { timeout: 10_000 })
    .toEqual([]);
});

test("a token revokes neither its creator nor its sibling, and finds no token of another owner", async () => {
  const { ask, call, create, codeOf, list, physics, genomics, root, first } = await open();
  const alice = await create(physics);
  const bob = await create(physics);
  for (const id of [first, bob.id])
    expect(await codeOf(alice.secret, "DELETE", `${path}/${id}`)).toBe("TENANT_TOKEN_REFUSED");
  const { AccessorID } = await ask(root, "GET", "/v1/acl/token/self");
  for (const [token, id] of [
    [genomics, bob.id],
    [physics, AccessorID],
    [root, AccessorID],
    [physics, "none"],
  ])
    expect(await codeOf(token, "DELETE", `${path}/${id}`)).toBe("TENANT_TOKEN_NOT_FOUND");
  const refusalFor = async (tenant: string) => (await call(genomics, "POST", path, { tenant })).text;
  expect(await refusalFor("physics")).toBe(await refusalFor("absent"));
  expect(await list(genomics)).toHaveLength(1);
  await create(alice.secret);
  expect(await ask(alice.secret, "DELETE", `${path}/${alice.id}`)).toHaveLength(2);
});

test("a spare token from the operator revokes a lost one, unless it is weaker or ends sooner", async () => {
  const { ask, create, codeOf, exists, writes, physics, root, first } = await open();
  const stolen = await create(physics);
  const guest = await create(root, { tenant: "physics", ttlMs: 60_000 });
  expect(await codeOf(guest.secret, "DELETE", `${path}/${first}`)).toBe("TENANT_TOKEN_REFUSED");
  const spare = await create(root, { tenant: "physics" });
  const TemplatedPolicies = [...ofTenant("physics"), { TemplateName: "builtin/dns" }];
  const { AccessorID: stronger } = await ask(root, "PUT", "/v1/acl/token", { TemplatedPolicies });
  expect(await codeOf(spare.secret, "DELETE", `${path}/${stronger}`)).toBe("TENANT_TOKEN_REFUSED");
  await ask(spare.secret, "DELETE", `${path}/${first}`);
  expect([await exists(physics), await exists(stolen.secret)]).toEqual([false, false]);
  expect(await writes((await create(spare.secret)).secret)).toBe(true);
});

test("a token from a login neither creates nor revokes, and does not count for the quota", async () => {
  const { ask, codeOf, acl, physics, first } = await open();
  const method = { id: crypto.randomUUID(), name: "nomad", type: "jwt", description: "", displayName: "" };
  await acl?.writer.authMethods.create({ ...method, tokenTtlMs: 0, tokenLocality: "", config: {} });
  const templates = [{ template: "builtin/tenant", name: "physics", datacenters: [] }];
  const spec = { ...noGrants, templates, roles: [], local: true, description: "", authMethod: method.id };
  const { id = "", secret = "" } = (await acl?.writer.createToken(spec)) ?? {};
  expect(await codeOf(secret, "POST", path, {})).toBe("TENANT_TOKEN_REFUSED");
  for (const each of [first, id])
    expect(await codeOf(secret, "DELETE", `${path}/${each}`)).toBe("TENANT_TOKEN_REFUSED");
  expect((await ask(physics, "GET", "/v1/heddle/tenants/physics")).quotas.tokens.used).toBe(1);
});

test('a policy with `acl = "deny"` keeps a token from managing tokens', async () => {
  const { codeOf, restrictFirst, writes, physics } = await open();
  await restrictFirst('acl = "deny"');
  expect(await codeOf(physics, "POST", path, {})).toBe("REGISTRY_PERMISSION_DENIED");
  expect(await writes(physics)).toBe(true);
});

test("parallel requests of the team and the operator fill the quota exactly", async () => {
  const { ask, call, create, list, physics, root } = await open();
  await ask(root, "PUT", "/v1/heddle/tenants/physics", { quotas: { tokens: 10 } });
  const requests = Array.from({ length: 60 }, (_, at) =>
    call(at % 2 ? root : physics, "POST", path, { tenant: "physics" }),
  );
  const refusals = (await Promise.all(requests)).filter(({ text }) => text.includes("TENANT_QUOTA"));
  expect(refusals).toHaveLength(51);
  const tokens = await list(physics);
  expect(tokens).toHaveLength(10);
  await ask(root, "DELETE", `${path}/${tokens.at(-1)?.id}`);
  await create(physics);
});

test("the removal of a tenant takes the tokens of its team", async () => {
  const { ask, create, physics, root, registry } = await open();
  const { secret } = await create(physics, { readOnly: true });
  await ask(root, "DELETE", "/v1/heddle/tenants/physics");
  expect(registry.acl.tokens.find(secret)).toBeUndefined();
});

test.each([
  ['key_prefix "astro/data/" { policy = "read" }', true],
  ['key_prefix "ast" { policy = "write" }', true],
  ['service "Astro-db" { policy = "write" }', true],
  ['key_prefix "astro/" { policy = "deny" }', false],
  ['key_prefix "astronomy/" { policy = "write" }', false],
  ['key_prefix "" { policy = "write" }', false],
])("`tenant add astro` names an older token with %s: %s", async (Rules, isNamed) => {
  const { ask, call, add, root } = await open();
  const Policies = [await ask(root, "PUT", "/v1/acl/policy", { Name: "older", Rules })];
  const { AccessorID } = await ask(root, "PUT", "/v1/acl/token", { Policies });
  const { text } = await call(root, "POST", "/v1/heddle/tenants", { name: "astro" });
  expect(text.includes(`1 ACL token (${AccessorID}) would keep rights on its names`)).toBe(isNamed);
  if (isNamed) await add("astro", { adopt: true });
});

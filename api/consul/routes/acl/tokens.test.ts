/** Roles, expiry, templates and filters of tokens, and how they are stored. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../../../../base/clock/index.ts";
import { fullBackup, restoreFullBackup } from "../../../../daemon/server/full-backup.ts";
import { AclSweeper, AclWriter } from "../../../../registry/index.ts";
import { MemoryStore, RunningTime } from "../../../../store/index.ts";
import { aclApi, refusal } from "../../../../test/fixtures/acl-api.ts";
import { startApi } from "../../../../test/fixtures/api.ts";
import { fromNode } from "../../../access/senders.ts";

const Policies = [{ Name: "keys" }];
const Roles = [{ Name: "deploy" }];
const deploy = { Name: "deploy", Policies };

test("a policy is refused if a restriction would be lost, and can be sent back as it was read", async () => {
  const { acl } = await aclApi();
  const policy = { Name: "near", Rules: 'operator = "read"' };
  await expect(acl("PUT", "policy", { ...policy, ValidDatacenters: ["dc2"] })).rejects.toThrow(
    /unknown field .*ValidDatacenters/,
  );
  const stored = await acl("PUT", "policy", { ...policy, ValidDatacenters: [] });
  expect(await acl("PUT", `policy/${stored.ID}`, stored)).toMatchObject(policy);
});

describe("a role", () => {
  test("gives its rights to tokens until it is changed or deleted", async () => {
    const { acl, writesKeys } = await aclApi();
    const { ID } = await acl("PUT", "role", deploy);
    const token = await acl("PUT", "token", { Roles });
    expect(await writesKeys(token)).toBe(true);
    await acl("PUT", `role/${ID}`, { Name: "deploy" });
    expect(await writesKeys(token)).toBe(false);
    await acl("PUT", `role/${ID}`, deploy);
    expect(await writesKeys(token)).toBe(true);
    await acl("DELETE", `role/${ID}`);
    await acl("PUT", "role", deploy);
    expect(await writesKeys(token)).toBe(false);
    expect(await acl("PUT", `token/${token.AccessorID}/clone`)).not.toHaveProperty("Roles");
  });

  test("denies what a policy of the token allows, and appears in the expanded token", async () => {
    const { acl, writesKeys } = await aclApi();
    await acl("PUT", "policy", { Name: "no", Rules: 'key_prefix "" { policy = "deny" }' });
    await acl("PUT", "role", {
      Name: "deploy",
      Policies: [{ Name: "no" }],
      ServiceIdentities: [{ ServiceName: "web" }],
    });
    const token = await acl("PUT", "token", { Roles, Policies });
    expect(await writesKeys(token)).toBe(false);
    expect(await acl("GET", `token/${token.AccessorID}?expanded=true`)).toMatchObject({
      ExpandedRoles: Roles,
      ExpandedPolicies: [
        { Name: "keys" },
        { Name: "no" },
        { Rules: expect.stringContaining('service "web"') },
      ],
    });
  });

  test("has a unique name, even with concurrent requests, and frees it when renamed", async () => {
    const { acl, call } = await aclApi();
    const answers = await Promise.all(["deploy", "Deploy"].map((Name) => call("PUT", "acl/role", { Name })));
    expect(answers).toMatchObject([{ status: 200 }, refusal(400, "already exists")]);
    await acl("PUT", `role/${(await acl("GET", "role/name/DEPLOY")).ID}`, { Name: "other" });
    expect(await call("GET", "acl/role/name/deploy")).toEqual(refusal(404, "role does not exist"));
    expect(await call("DELETE", "acl/role/other")).toEqual(refusal(400, "expected a UUID"));
    await acl("PUT", "role", deploy);
  });

  test("ends a blocking read of the list when it is created", async () => {
    const { acl, registry } = await aclApi();
    const waiting = acl("GET", `roles?index=${registry.index}`);
    expect(registry.status().waiters).toBe(1);
    await acl("PUT", "role", deploy);
    expect(await waiting).toMatchObject(Roles);
  });

  test("survives a complete backup, as does the expiry of its token", async () => {
    const { acl, store, registry, clock } = await aclApi();
    await acl("PUT", "role", deploy);
    const token = await acl("PUT", "token", { Roles, ExpirationTTL: "1m" });
    const copy = new MemoryStore({ clock });
    await restoreFullBackup(copy, clock, [...(await fullBackup(store, registry)).records]);
    const restored = await aclApi(copy);
    expect(await restored.writesKeys(token)).toBe(true);
    await restored.clock.advance(60_000);
    expect(await restored.writesKeys(token)).toBe(false);
  });
});

describe("a token with an expiry", () => {
  test("ends on time, and neither an update nor a copy extends it", async () => {
    const { acl, call, clock, writesKeys } = await aclApi();
    const token = await acl("PUT", "token", { Policies, ExpirationTTL: "1m" });
    const path = `token/${token.AccessorID}`;
    await clock.advance(59_999);
    await acl("PUT", path, token);
    await acl("PUT", path, { Policies });
    for (const later of [{ ExpirationTTL: "1h" }, { ExpirationTime: "2099-01-01T00:00:00Z" }])
      expect(await call("PUT", `acl/${path}`, later)).toEqual(refusal(400, "cannot change"));
    const copy = await acl("PUT", `${path}/clone`);
    expect([await writesKeys(token), await writesKeys(copy)]).toEqual([true, true]);
    const rights = await call("GET", "heddle/acl/rights", undefined, token.SecretID);
    expect(JSON.parse(rights.text)).toMatchObject({ expiresAtMs: clock.wallMs() + 1 });
    await clock.advance(1);
    for (const { SecretID } of [token, copy])
      expect(await call("PUT", "kv/a", "x", SecretID)).toEqual({ status: 403, text: "ACL not found" });
    expect(await acl("GET", "tokens")).toHaveLength(2);
  });

  test("is deleted afterwards, also if the first attempt fails", async () => {
    const { acl, store, registry, clock } = await aclApi();
    const writer = new AclWriter({ store, registry, clock });
    vi.spyOn(writer, "deleteToken").mockRejectedValueOnce(new Error("no store"));
    const onFailure = vi.fn();
    const sweeper = new AclSweeper({
      ages: new RunningTime(store, clock),
      registry,
      writer,
      clock,
      onFailure,
    });
    onTestFinished(() => sweeper.close());
    await clock.advance(5000);
    await acl("PUT", "token", { ExpirationTTL: "3s" });
    const later = await acl("PUT", "token", { ExpirationTTL: "1h" });
    await clock.advance(10_000);
    await expect.poll(async () => (await store.range("acl/secrets/")).items).toHaveLength(2);
    expect(registry.acl.tokens.get(later.AccessorID)).toBeDefined();
    expect(onFailure).toHaveBeenCalledOnce();
  });
});

test("a templated policy grants its rules, in its datacenters only", async () => {
  const { acl, call } = await aclApi();
  const service = (Name: string, datacenter: string) => ({
    TemplateName: "builtin/service",
    TemplateVariables: { Name },
    Datacenters: [datacenter],
  });
  const { SecretID } = await acl("PUT", "token", {
    TemplatedPolicies: [service("web", "dc1"), service("db", "dc2")],
  });
  const register = async (Name: string) =>
    (await call("PUT", "agent/service/register", { Name }, SecretID)).status;
  expect([await register("web"), await register("db")]).toEqual([200, 403]);
});

test("the preview of each template is a valid policy", async () => {
  const { acl } = await aclApi();
  const templates = await acl<Record<string, { Schema: string }>>("GET", "templated-policies");
  expect(Object.keys(templates)).toHaveLength(6);
  for (const [name, { Schema }] of Object.entries(templates)) {
    const preview = await acl("POST", `templated-policy/preview/${name}`, { Name: Schema && "web" });
    await acl("PUT", "policy", { ...preview, ID: "" });
  }
});

test("the preview takes the body null, which Consul's client sends for a template without variables", async () => {
  const { acl, call } = await aclApi();
  expect(await acl("POST", "templated-policy/preview/builtin/dns", null)).toMatchObject({
    Rules: expect.stringContaining("query_prefix"),
  });
  expect((await call("POST", "acl/templated-policy/preview/builtin/service", null)).status).toBe(400);
});

test("a policy's name may have one slash, but not below builtin", async () => {
  const { acl, call } = await aclApi();
  const { ID } = await acl("PUT", "policy", { Name: "shop/read" });
  expect(await acl("GET", "policy/name/shop/read")).toMatchObject({ ID });
  for (const Name of ["a/b/c", "/a", "Builtin/a"])
    expect(await call("PUT", "acl/policy", { Name })).toMatchObject(refusal(400, "invalid Name"));
});

test("the filter servicename also finds a token with the template of that service", async () => {
  const { acl } = await aclApi();
  const create = (TemplateName: string) =>
    acl("PUT", "token", { TemplatedPolicies: [{ TemplateName, TemplateVariables: { Name: "web" } }] });
  const { AccessorID } = await create("builtin/service");
  await create("builtin/node");
  expect(await acl("GET", "tokens?servicename=web")).toMatchObject([{ AccessorID }]);
});

const uuid = "AAAAAAAA-0000-4000-8000-000000000001";

test.each([
  [{ Policies: [{ Name: "none" }] }, "No such ACL policy"],
  [{ Roles }, "No such ACL role"],
  [{ Roles: [{ ID: uuid }] }, "No such ACL role"],
  [{ ExpirationTTL: "-1h" }, "in the future"],
  [{ ExpirationTTL: 1e30 }, "ten years"],
  [{ ExpirationTime: "1970-01-01T00:00:00Z" }, "in the future"],
  [{ ExpirationTime: "2030-01-01" }, "RFC 3339"],
  [{ ExpirationTime: "2030-01-01T00:00:00Z", ExpirationTTL: "1h" }, "both"],
  [{ TemplatedPolicies: [{ TemplateName: "builtin/none" }] }, "builtin/dns"],
  [
    { TemplatedPolicies: [{ TemplateName: "builtin/node", TemplateVariables: { Name: 'a" {}' } }] },
    "invalid name",
  ],
  [{ AccessorID: uuid, SecretID: uuid }, "already in use"],
])("a token with %j is refused", async (body, reason) => {
  const { call } = await aclApi();
  expect(await call("PUT", "acl/token", body)).toEqual(refusal(400, reason));
});

test("the case of an id is kept and does not matter, but that of a secret does", async () => {
  const { acl, call, writesKeys } = await aclApi();
  const ids = { AccessorID: uuid, SecretID: uuid.replace("A", "B") };
  const { ID } = await acl("GET", "policy/name/keys");
  const token = await acl("PUT", "token", { ...ids, Policies: [{ ID: ID.toUpperCase() }] });
  expect(await acl("PUT", `token/${uuid.toLowerCase()}`, token)).toMatchObject(ids);
  expect(await call("PUT", "acl/token", { AccessorID: uuid.toLowerCase() })).toEqual(refusal(400, "in use"));
  expect(await writesKeys(token)).toBe(true);
  expect(await writesKeys({ ...token, SecretID: ids.SecretID.toLowerCase() })).toBe(false);
  await acl("DELETE", `token/${uuid.toLowerCase()}`);
  expect(await writesKeys(token)).toBe(false);
});

test("a filter lists only its tokens, and a faulty filter is refused", async () => {
  const { acl, call } = await aclApi();
  const role = await acl("PUT", "role", deploy);
  const policy = await acl("GET", "policy/name/keys");
  const expected = {
    [`role=${role.ID.toUpperCase()}`]: [await acl("PUT", "token", { Roles })],
    [`policy=${policy.ID}&stale`]: [await acl("PUT", "token", { Policies })],
    "servicename=web": [await acl("PUT", "token", { ServiceIdentities: [{ ServiceName: "web" }] })],
    "authmethod=none": [],
  };
  for (const [query, tokens] of Object.entries(expected))
    expect(await acl("GET", `tokens?${query}`), query).toEqual(tokens);
  expect(await acl("GET", `roles?policy=${uuid}`)).toEqual([]);
  for (const query of [
    "service=web",
    "Role=a",
    "role=",
    "role=a&policy=b",
    "role=a&role=b",
    "filter=default",
    "constructor=a",
  ])
    expect((await call("GET", `acl/tokens?${query}`)).status, query).toBe(400);
  expect(await call("GET", "acl/tokens?dc=other")).toEqual(refusal(500, "No path to datacenter"));
});

describe("in the store", () => {
  test("two servers create the initial token once, and not again after its deletion", async () => {
    const { store, registry } = await startApi();
    const server = () => new AclWriter({ store, registry, clock: systemClock });
    await Promise.all([server().initialize("first"), server().initialize("first")]);
    const created = registry.acl.tokens.list().slice(1);
    expect(created).toMatchObject([{ secret: "first" }]);
    for (const token of created) await server().deleteToken(token);
    await server().initialize("first");
    expect(registry.acl.tokens.size).toBe(1);
    await expect(server().bootstrap()).rejects.toThrow("no longer allowed");
  });
});

test("an outdated token is told to bootstrap, and does not prevent it", async () => {
  const { client, handle } = await startApi({ acl: "deny" });
  expect((await client.exchange("GET", "/v1/acl/tokens?token=old")).body.toString()).toContain(
    "must be bootstrapped",
  );
  const request = { method: "PUT", target: "/v1/acl/bootstrap?token=old", headers: {}, body: Buffer.of() };
  expect((await handle(fromNode(request))).status).toBe(200);
});

/** Logins with JWTs that node:crypto signs, and with an HTTPS server on loopback as the identity provider. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: binding rules have this syntax

import { execFileSync } from "node:child_process";
import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { tenantsPrefix } from "../../../../base/tenancy/index.ts";
import { AclSweeper, AclWriter } from "../../../../registry/index.ts";
import { putRecord, RunningTime } from "../../../../store/index.ts";
import { ManualClock } from "../../../../test/fakes/manual-clock.ts";
import { aclApi, refusal } from "../../../../test/fixtures/acl-api.ts";
import { loginLimits } from "../../../access/login/verifier.ts";

const newKeys = () => generateKeyPairSync("ec", { namedCurve: "P-256" });
const issuer = newKeys();
const other = generateKeyPairSync("ed25519");
const JWTValidationPubKeys = [other, issuer].map(({ publicKey }) =>
  publicKey.export({ type: "spki", format: "pem" }),
);
const keySet = { keys: [newKeys(), issuer].map(({ publicKey }) => publicKey.export({ format: "jwk" })) };
const now = new ManualClock().wallMs() / 1000;
const config = {
  JWTValidationPubKeys,
  BoundIssuer: "ci",
  BoundAudiences: ["heddle"],
  ClaimMappings: { sub: "name", "/org/team": "team" },
  ListClaimMappings: { groups: "groups" },
};

function jwt(claims: object = {}, key = issuer.privateKey, alg = "ES256"): string {
  const parts = [{ alg }, { iss: "ci", aud: "heddle", sub: "Web", exp: now + 600, ...claims }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  const signature = sign("sha256", Buffer.from(signed), { key, dsaEncoding: "ieee-p1363" });
  return `${signed}.${alg === "none" ? "" : signature.toString("base64url")}`;
}

async function withMethod(Config: object = config, rules: object[] = [{}], Type = "jwt") {
  const api = await aclApi();
  await api.acl("PUT", "auth-method", { Name: "ci", Type, MaxTokenTTL: "5m", Config });
  for (const rule of rules)
    await api.acl("PUT", "binding-rule", { AuthMethod: "ci", BindType: "policy", BindName: "keys", ...rule });
  const attempt = (BearerToken = jwt()) =>
    api.call("POST", "acl/login", { AuthMethod: "ci", BearerToken }, "outdated");
  const login = async (bearerToken?: string) => {
    const answer = await attempt(bearerToken);
    expect(answer).toMatchObject({ status: 200 });
    return JSON.parse(answer.text);
  };
  return { ...api, attempt, login };
}

/** Responds with 404 if `answer` returns nothing. */
async function provider(answer: (path: string, body: string, authorization?: string) => unknown) {
  const command =
    "req -x509 -newkey ed25519 -nodes -keyout - -subj /CN=provider -addext subjectAltName=IP:127.0.0.1";
  const pem = execFileSync("openssl", command.split(" "), { encoding: "utf8", stdio: "pipe" });
  const server = createServer({ key: pem, cert: pem }, (request, response) => {
    void text(request).then(async (body) => {
      const document = await answer(request.url ?? "", body, request.headers.authorization);
      response.writeHead(document ? 200 : 404).end(JSON.stringify(document));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return {
    url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    ca: pem.slice(pem.indexOf("-----BEGIN CERT")),
  };
}

test("a login returns a token that works until its logout or its expiry", async () => {
  const { login, writesKeys, call, acl, clock } = await withMethod();
  const first = await login();
  const second = await login(`${jwt()}\n`);
  expect(await acl("GET", "tokens?authmethod=ci")).toEqual([first, second]);
  expect(await call("PUT", `acl/token/${first.AccessorID}/clone`)).toEqual(refusal(400, "Cannot clone"));
  await call("POST", "acl/logout", undefined, first.SecretID);
  expect([await writesKeys(first), await writesKeys(second)]).toEqual([false, true]);
  await clock.advance(300_000);
  expect(await writesKeys(second)).toBe(false);
  expect(await call("POST", "acl/logout")).toEqual(refusal(403, "wasn't created via login"));
});

test("a Nomad service also gets its name with the prefix of the tenant whose token its tasks get", async () => {
  const ClaimMappings = { nomad_namespace: "nomad_namespace", nomad_service: "nomad_service" };
  const { login, acl, store, registry } = await withMethod({ ...config, ClaimMappings }, [
    { BindType: "service", BindName: "${value.nomad_service}", Selector: '"nomad_service" in value' },
    {
      BindType: "role",
      BindName: "nomad-${value.nomad_namespace}-tasks",
      Selector: '"nomad_service" not in value',
    },
  ]);
  await registry.applied((await store.txn({ success: [putRecord(`${tenantsPrefix}physics`, {})] })).revision);
  const namesIn = async (namespace: string) => {
    const token = await login(jwt({ nomad_namespace: namespace, nomad_service: "Cache" }));
    expect(token.Roles ?? []).toEqual([]);
    return token.ServiceIdentities.map(({ ServiceName }: { ServiceName: string }) => ServiceName);
  };
  expect(await namesIn("physics")).toEqual(["cache"]);
  const TemplatedPolicies = [{ TemplateName: "builtin/tenant", TemplateVariables: { Name: "physics" } }];
  await acl("PUT", "role", { Name: "nomad-lab-tasks", TemplatedPolicies });
  expect(await namesIn("lab")).toEqual(["cache", "physics-cache"]);
  expect(await namesIn("shop")).toEqual(["cache"]);
});

test("tokens and rules end with their auth method, even if its name is used again", async () => {
  const { login, attempt, writesKeys, acl, store, registry, clock } = await withMethod();
  const token = await login();
  await acl("PUT", `token/${token.AccessorID}`, { Policies: token.Policies });
  await acl("DELETE", "auth-method/ci");
  await acl("PUT", "auth-method", { Name: "ci", Type: "jwt", Config: config });
  expect(await writesKeys(token)).toBe(false);
  expect(await acl("GET", "binding-rules")).toEqual([]);
  expect(await attempt()).toEqual(refusal(403, "no binding rule"));
  const writer = new AclWriter({ store, registry, clock });
  const sweeper = new AclSweeper({
    ages: new RunningTime(store, clock),
    registry,
    writer,
    clock,
    onFailure: () => expect.unreachable(),
  });
  await clock.advance(1000);
  await sweeper.close();
  expect([registry.acl.tokens.size, registry.acl.bindingRules.size]).toEqual([2, 0]);
});

test.each([
  ["another key", jwt({}, newKeys().privateKey), {}, "signature"],
  ["no signature", jwt({}, undefined, "none"), {}, "signature"],
  ["an excluded algorithm", jwt(), { JWTSupportedAlgs: ["RS256"] }, "signature"],
  ["a past expiry", jwt({ exp: now - 61 }), {}, '"exp"'],
  ["a past expiry and no leeway", jwt({ exp: now - 1 }), { ClockSkewLeeway: "-1s" }, '"exp"'],
  ["a future start", jwt({ nbf: now + 61 }), {}, '"nbf"'],
  ["no times", jwt({ exp: undefined }), {}, '"iat"'],
  ["no expiry and an old issue time", jwt({ exp: undefined, iat: now - 300 }), {}, '"iat"'],
  ["another issuer", jwt({ iss: "other" }), {}, '"iss"'],
  ["another audience", jwt({ aud: "vault" }), {}, '"aud"'],
  ["an audience where none is bound", jwt(), { BoundAudiences: [] }, "BoundAudiences"],
  ["an object as a mapped claim", jwt({ sub: {} }), {}, '"sub"'],
  ["no structure", "text", {}, "JWT"],
])("a JWT with %s is refused", async (_what, bearerToken, changes, reason) => {
  const { attempt, registry } = await withMethod({ ...config, ...changes });
  const { index } = registry;
  expect(await attempt(bearerToken)).toEqual(refusal(403, reason));
  expect(registry.index).toBe(index);
});

describe("binding rules", () => {
  test("select identities and build names from their claims", async () => {
    const { login, acl } = await withMethod(config, [
      { BindType: "service", BindName: "${value.name}" },
      { BindType: "node", BindName: "host-${value.name}", Selector: "value.team == shop" },
      { BindType: "role", BindName: "${value.team}", Selector: "dev in list.groups" },
      { BindType: "templated-policy", BindName: "builtin/service", BindVars: { Name: "${value.team}" } },
      { Selector: "admin in list.groups" },
    ]);
    await acl("PUT", "role", { Name: "shop" });
    expect(await login(jwt({ org: { team: "shop" }, groups: ["dev"] }))).toMatchObject({
      ServiceIdentities: [{ ServiceName: "web" }],
      NodeIdentities: [{ NodeName: "host-web", Datacenter: "dc1" }],
      Roles: [{ Name: "shop" }],
      TemplatedPolicies: [{ TemplateVariables: { name: "shop" } }],
      Policies: [],
    });
  });

  test("give a built-in policy only by its literal name", async () => {
    const { login, attempt } = await withMethod(config, [
      { BindName: "${value.name}" },
      { BindName: "global-management", Selector: "admin in list.groups" },
    ]);
    expect(await login(jwt({ sub: "keys" }))).toMatchObject({ Policies: [{ Name: "keys" }] });
    for (const sub of ["Global-Management", "builtin/global-read-only"])
      expect(await attempt(jwt({ sub }))).toEqual(refusal(403, "no binding rule"));
    expect(await login(jwt({ groups: ["admin"] }))).toMatchObject({
      Policies: [{ Name: "global-management" }],
    });
  });

  test("distinguish a missing claim from an empty one, as Nomad's rules do", async () => {
    const { login } = await withMethod(config, [
      { BindType: "service", BindName: "with", Selector: '"team" in value' },
      { BindType: "service", BindName: "without", Selector: '"team" not in value and "groups" not in list' },
      { BindType: "service", BindName: "empty", Selector: 'value.team == "" and dev not in list.groups' },
      { BindType: "service", BindName: "named", Selector: 'value.team != ""' },
    ]);
    const names = async (claims: object) =>
      (await login(jwt(claims))).ServiceIdentities.map(
        (each: { ServiceName: string }) => each.ServiceName,
      ).toSorted();
    expect(await names({ org: { team: "shop" } })).toEqual(["named", "with"]);
    expect(await names({ org: { team: "" } })).toEqual(["empty", "with"]);
    expect(await names({})).toEqual(["empty", "without"]);
  });

  test.each([
    ["a misspelt attribute", { Selector: "value.nmae != guest" }, {}],
    ["a missing claim in the name", { BindName: "keys${value.team}" }, {}],
    ["a name that only resembles ASCII", { BindName: "${value.name}" }, { sub: "\u212Aeys" }],
    ["a part of a group's name", { Selector: "admin in list.groups" }, { groups: "not-admin" }],
    ["an unknown role", { BindType: "role" }, {}],
  ])("grant nothing for %s", async (_what, rule, claims) => {
    const { attempt } = await withMethod(config, [rule]);
    expect(await attempt(jwt(claims))).toEqual(refusal(403, "no binding rule"));
  });

  test.each([
    { BindName: "${value.none}" },
    { BindName: "" },
    { BindType: "user" },
    { Selector: "a ==" },
    { AuthMethod: "none" },
  ])("are refused with %j", async (changes) => {
    const { call } = await withMethod();
    const rule = { AuthMethod: "ci", BindType: "role", BindName: "a", ...changes };
    expect(await call("PUT", "acl/binding-rule", rule)).toMatchObject({ status: 400 });
  });
});

test.each([
  ["oidc", "use jwt or kubernetes", config],
  ["jwt", "exactly one of", {}],
  ["jwt", "BoundIsuer", { ...config, BoundIsuer: "ci" }],
  ["jwt", "JWTSupportedAlgs", { ...config, JWTSupportedAlgs: ["HS256"] }],
  [
    "jwt",
    "private key",
    { JWTValidationPubKeys: [issuer.privateKey.export({ type: "pkcs8", format: "pem" })] },
  ],
  ["kubernetes", "HTTPS", {}],
])("a faulty method of type %s is refused: %s", async (Type, reason, Config) => {
  const { call } = await aclApi();
  expect(await call("PUT", "acl/auth-method", { Name: "ci", Type, Config })).toEqual(refusal(400, reason));
});

describe("a provider of keys", () => {
  const remote = (fields: object) => withMethod({ BoundAudiences: ["heddle"], ...fields });

  test("is asked once, and must be the issuer if it was discovered", async () => {
    const paths: string[] = [];
    const { url, ca } = await provider((path): object => {
      paths.push(path);
      return path === "/keys" ? keySet : { issuer: url, jwks_uri: `${url}/keys` };
    });
    const { login, attempt } = await remote({ OIDCDiscoveryURL: url, OIDCDiscoveryCACert: ca });
    await login(jwt({ iss: url }));
    expect(await attempt()).toEqual(refusal(403, '"iss"'));
    expect(paths).toEqual(["/.well-known/openid-configuration", "/keys"]);
  });

  test.each([
    ["SELF_SIGNED", keySet, false],
    ["status 404", undefined, true],
    ["unexpected document", {}, true],
    ["too much data", "x".repeat(loginLimits.providerBytesMax), true],
  ])("fails the login: %s", async (reason, document, isTrusted) => {
    const { url, ca } = await provider(() => document);
    const { attempt } = await remote({ JWKSURL: url, ...(isTrusted && { JWKSCACert: ca }) });
    expect(await attempt()).toEqual(refusal(500, reason));
  });

  test("keeps a limited number of logins waiting, which fail if their method changes", async () => {
    const keys = Promise.withResolvers<object>();
    const { url, ca } = await provider(() => keys.promise);
    const { attempt, acl } = await remote({ JWKSURL: url, JWKSCACert: ca });
    const waiting = Array.from({ length: loginLimits.loginsInFlightMax }, () => attempt());
    expect(await attempt()).toEqual(refusal(429, "too many logins"));
    await acl("PUT", "auth-method/ci", { Config: config });
    keys.resolve(keySet);
    for (const answer of await Promise.all(waiting)) expect(answer).toEqual(refusal(503, "changed"));
  });
});

test("Kubernetes decides which service account a bearer token belongs to", async () => {
  const reviews: Record<string, object> = {
    web: { authenticated: true, user: { username: "system:serviceaccount:shop:web", uid: "1" } },
    person: { authenticated: true, user: { username: "admin" } },
    revoked: { user: { username: "system:serviceaccount:shop:web" } },
  };
  const { url, ca } = await provider((path, body, authorization) => {
    if (authorization !== "Bearer a.b.c") return undefined;
    if (path.endsWith("/tokenreviews")) return { status: reviews[JSON.parse(body).spec.token] };
    return path === "/api/v1/namespaces/shop/serviceaccounts/web" && { metadata: {} };
  });
  const rule = {
    BindType: "service",
    BindName: "${serviceaccount.name}",
    Selector: "serviceaccount.namespace == shop",
  };
  const { login, attempt, acl, call } = await withMethod(
    { Host: url, CACert: ca, ServiceAccountJWT: "a.b.c" },
    [rule],
    "kubernetes",
  );
  expect(await login("web")).toMatchObject({ ServiceIdentities: [{ ServiceName: "web" }] });
  expect(await attempt("person")).toEqual(refusal(403, "service account"));
  expect(await attempt("revoked")).toEqual(refusal(403, "does not accept"));
  const reader = await acl("PUT", "token", { Policies: [{ Name: "builtin/global-read-only" }] });
  const shown = await call("GET", "acl/auth-method/ci", undefined, reader.SecretID);
  expect(JSON.parse(shown.text).Config).toMatchObject({ Host: url, ServiceAccountJWT: "<hidden>" });
});

test("a login names its token by the method's TokenNameFormat", async () => {
  const { acl, call, login } = await withMethod();
  expect(await login()).not.toHaveProperty("Name");
  const method = { Config: config, TokenNameFormat: "${auth_method_type}-${value.name}-${value.team}" };
  expect(await acl("PUT", "auth-method/ci", method)).toMatchObject(method);
  expect((await login()).Name).toMatch(/^jwt-Web--\d+$/);
  expect((await login(jwt({ sub: "x".repeat(2000) }))).Name).toMatch(/^jwt-x{252}-\d+$/);
  expect(await call("PUT", "acl/auth-method/ci", { ...method, TokenNameFormat: "${who}" })).toMatchObject(
    refusal(400, "unknown variable"),
  );
});

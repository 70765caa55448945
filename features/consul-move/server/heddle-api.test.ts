/** What Heddle takes from Consul's newer releases, through the routes that an import uses. */
import { generateKeyPairSync } from "node:crypto";
import { expect, test } from "vitest";
import { aclApi, refusal } from "../../../test/fixtures/acl-api.ts";
import { type Api, raiseLevel } from "../../../test/fixtures/api.ts";
import { write } from "../consul-api.ts";
import { kindsBeforeSessions, Side } from "./entry-kinds.ts";
import { heddleApi, inRehearsal } from "./heddle-api.ts";

const rare = [
  'identity "web" { policy = "write" intentions = "read" }',
  'identity_prefix "" { policy = "read" }',
  'key "a" { policy = "Read" }',
];
const idle = ['key "a" { policy = "write" sentinel { code = "main = rule { true }" } }', 'acl = "Write"'];

test.each([...rare, ...idle])("the rules %s move, but only after the upgrade's finish", async (Rules) => {
  const api = await aclApi();
  const rehearse = () =>
    inRehearsal(api.registry, "deny", (side) => write(side, "PUT", "/v1/acl/policy", { Name: "p", Rules }));
  await expect(rehearse()).rejects.toThrow("heddle upgrade finish");
  await raiseLevel(api);
  await rehearse();
  expect(await api.call("PUT", "acl/policy", { Name: "own", Rules })).toMatchObject(
    idle.includes(Rules) ? refusal(400, "would have no effect") : { status: 200 },
  );
});

test("an access with capitals grants no more than in Consul", async () => {
  const api = await aclApi();
  await raiseLevel(api);
  const side = heddleApi(api.store, api.registry, "deny");
  const policies = {
    capital: 'key "a" { policy = "Write" } acl = "Write"',
    reader: 'key "a" { policy = "read" }',
    denier: 'key "a" { policy = "DENY" }',
    catalog: 'service_prefix "" { policy = "Write" } node_prefix "" { policy = "write" }',
  };
  for (const [Name, Rules] of Object.entries(policies))
    await write(side, "PUT", "/v1/acl/policy", { Name, Rules });
  const token = (...names: string[]) =>
    api.acl("PUT", "token", { Policies: names.map((Name) => ({ Name })) });
  const capital = await token("capital");
  expect(await api.writesKeys(capital)).toBe(true);
  expect((await api.call("GET", "acl/tokens", undefined, capital.SecretID)).status).toBe(403);
  expect(await api.writesKeys(await token("capital", "reader"))).toBe(false);
  expect(await api.writesKeys(await token("keys", "denier"))).toBe(false);

  const registers = async (ServiceIdentities: readonly object[]) => {
    const { SecretID } = await api.acl("PUT", "token", {
      Policies: [{ Name: "catalog" }],
      ServiceIdentities,
    });
    const entry = { Node: "outside", Address: "192.0.2.8", Service: { Service: "db" } };
    return (await api.call("PUT", "catalog/register", entry, SecretID)).status;
  };
  expect([await registers([]), await registers([{ ServiceName: "web" }])]).toEqual([200, 403]);
});

/** Copies the entries of one kind, with another Heddle in Consul's place. */
async function copy(noun: string, from: Api, to: Api) {
  const sideOf = ({ store, registry }: Api) => new Side(heddleApi(store, registry, "deny"));
  const source = sideOf(from);
  const target = sideOf(to);
  for (const kind of kindsBeforeSessions.filter((each) => each.noun === noun)) {
    const existing = await kind.list(target);
    for (const entry of await kind.list(source)) {
      if (entry.shown["Policies"] && Object(entry.shown["Policies"]).length > 0) continue;
      const current = existing.find(({ name }) => name === entry.name);
      await kind.put(target.api, entry, current);
    }
  }
}

test("a token's Name and a method's TokenNameFormat move, and so does the removal of a Name", async () => {
  const from = await aclApi();
  const to = await aclApi();
  const key = generateKeyPairSync("ed25519").publicKey.export({ type: "spki", format: "pem" });
  const method = { Name: "ci", Type: "jwt", TokenNameFormat: "job", Config: { JWTValidationPubKeys: [key] } };
  await from.acl("PUT", "auth-method", method);
  const path = `token/${(await from.acl("PUT", "token", { Name: "deploy" })).AccessorID}`;
  for (const noun of ["auth method", "token"]) await copy(noun, from, to);
  expect(await to.acl("GET", "auth-method/ci")).toMatchObject(method);
  expect(await to.acl("GET", path)).toMatchObject({ Name: "deploy" });
  await from.acl("PUT", path, {});
  await copy("token", from, to);
  expect(await to.acl("GET", path)).not.toHaveProperty("Name");
});

test("a check that follows a session moves with its type", async () => {
  const from = await aclApi();
  const to = await aclApi();
  for (const side of [from, to]) await raiseLevel(side);
  const Check = { CheckID: "tied", Type: "session", Status: "passing", Definition: { SessionName: "alive" } };
  await from.call("PUT", "catalog/register", { Node: "worker", Address: "192.0.2.8", Check });
  await copy("external node", from, to);
  expect(JSON.parse((await to.call("GET", "health/node/worker")).text)).toMatchObject([Check]);
});

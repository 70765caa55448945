/** Doubled slashes, as clients produce them when they join a prefix and a name. */
import { expect, test } from "vitest";
import { aclApi } from "../../test/fixtures/acl-api.ts";
import { type Api, startApi } from "../../test/fixtures/api.ts";

async function ask(api: Api, target: string, method = "GET", body = "") {
  const { status, headers, ...answer } = await api.handle({
    method,
    target,
    headers: {},
    body: Buffer.from(body),
  });
  return { status, headers, text: Buffer.from(answer.body as string).toString() };
}

test("a read with needless slashes finds the keys of the clean name", async () => {
  const api = await startApi();
  await ask(api, "/v1/kv/app/limit", "PUT", "100");
  for (const key of ["app//limit", "/app/limit", "app/./limit", "./app///limit"])
    expect((await ask(api, `/v1/kv/${key}?raw`)).text).toBe("100");
  expect((await ask(api, "/v1/kv/app//?keys")).text).toBe('["app/limit"]');
  expect(JSON.parse((await ask(api, "/v1/kv//app//?recurse")).text)).toMatchObject([{ Key: "app/limit" }]);
  for (const key of ["app%2F%2Flimit", "other/../app/limit"])
    expect((await ask(api, `/v1/kv/${key}`)).status).toBe(404);
});

test("a key that has such a name stays reachable, and a delete never takes the clean name", async () => {
  const api = await startApi();
  await ask(api, "/v1/kv/a/b", "PUT", "clean");
  await ask(api, "/v1/kv/a//b", "PUT", "stored");
  expect((await ask(api, "/v1/kv/a//b?raw")).text).toBe("stored");
  expect((await ask(api, "/v1/kv/a//?keys")).text).toBe('["a//b"]');
  for (const path of ["/v1/kv/a//", "/v1/kv/a//", "/v1//kv/a/"]) await ask(api, `${path}?recurse`, "DELETE");
  expect((await ask(api, "/v1/kv/?keys")).text).toBe('["a/b"]');
});

test.each(["a/b", "a//b"])("a blocking read of a//b returns when %s appears", async (key) => {
  const api = await startApi();
  const { headers } = await ask(api, "/v1/kv/a//b");
  const waiting = ask(api, `/v1/kv/a//b?raw&index=${headers["X-Consul-Index"]}`);
  await ask(api, "/v1/status/leader");
  await ask(api, `/v1/kv/${key}`, "PUT", "new");
  expect((await waiting).text).toBe("new");
});

test("the rights for the clean name decide", async () => {
  const { acl, call } = await aclApi();
  const Rules = 'key_prefix "" { policy = "read" } key "a/secret" { policy = "deny" }';
  const { SecretID } = await acl("PUT", "token", {
    Policies: [await acl("PUT", "policy", { Name: "p", Rules })],
  });
  await call("PUT", "kv/a/secret", "x");
  expect((await call("GET", "kv/a//secret", undefined, SecretID)).status).toBe(403);
  expect((await call("GET", "kv/a//?recurse", undefined, SecretID)).status).toBe(404);
});

test("a read of another route is redirected within the API, with its query", async () => {
  const api = await startApi();
  for (const path of ["/v1//catalog/nodes", "//v1/catalog/nodes", "/v1/./catalog//nodes"])
    expect(await ask(api, `${path}?token=t`)).toMatchObject({
      status: 301,
      headers: { Location: "/v1/catalog/nodes?token=t" },
    });
  expect((await ask(api, "//other.example/v1/")).status).toBe(404);
});

import { expect, test } from "vitest";
import { firstToken, startApi } from "../../test/fixtures/api.ts";
import type { LocalBackend } from "./fabric-backend.ts";

test.each([
  ['operator = "read"', false],
  ['operator = "read"\nagent "other" { policy = "write" }', false],
  ['operator = "read"\nagent "n1" { policy = "write" }', true],
])("a token with %j may probe hosts: %s", async (Rules, mayProbeHosts) => {
  const callers: unknown[] = [];
  const trace: LocalBackend["trace"] = async (_, caller) => {
    callers.push(caller);
    return { from: { kind: "node", address: "192.0.2.1" }, hops: [] };
  };
  const { http, handle } = await startApi({ acl: "deny", local: { trace } as LocalBackend });
  const send = async (method: string, path: string, token: string, body: object) => {
    const request = { method, headers: { "X-Consul-Token": token }, body: JSON.stringify(body) };
    return (await (await fetch(`http://127.0.0.1:${http.port}/v1/${path}`, request)).json()) as {
      SecretID: string;
    };
  };
  const root = await firstToken({ handle });
  await send("PUT", "acl/policy", root, { Name: "tracer", Rules });
  const { SecretID: token } = await send("PUT", "acl/token", root, { Policies: [{ Name: "tracer" }] });
  await send("POST", "heddle/trace", token, { from: "n1", to: "127.0.0.1", port: 22 });
  expect(callers).toMatchObject([{ mayProbeHosts }]);
});

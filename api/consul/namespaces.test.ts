import { expect, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { agentSelf } from "../../test/fixtures/api.ts";
import { createApi } from "../create-api.ts";
import { type ApiRequest, empty } from "../http/request.ts";
import { readDefinitions } from "./body/definition-file.ts";

/** Returns the answer of an agent, and what its server has received. */
async function send(target: string, body?: unknown, headers: ApiRequest["headers"] = {}) {
  const received: string[] = [];
  const api = createApi({
    self: agentSelf,
    clock: systemClock,
    consulNamespace: "ours",
    async forward(request) {
      received.push(`${request.target} ${Buffer.from(request.body)}`.trim());
      return empty();
    },
  });
  const answer = await api({ method: "PUT", target, headers, body: Buffer.from(JSON.stringify(body) ?? "") });
  return { status: answer.status, text: answer.body, received };
}

const forms = (field: "Namespace" | "Partition", name: string): Parameters<typeof send>[] => [
  [`/v1/kv/a?${field === "Namespace" ? "ns" : "partition"}=${name}`],
  ["/v1/kv/a", undefined, { [`x-consul-${field.toLowerCase()}`]: name }],
  ["/v1/heddle/kv/a", undefined, { [`x-consul-${field.toLowerCase()}`]: ["default", name] }],
  ["/v1/txn", [{ KV: { Verb: "set", Key: "a", [field]: name } }]],
  ["/v1/catalog/register", { Node: "n", Checks: [{ [field.toLowerCase()]: name }] }],
  ["/v1/catalog/deregister", { Node: "n", [field]: name }],
  ["/v1/session/create", { Node: "n", ServiceChecks: [{ ID: "a", [field]: name }] }],
  ["/v1/query", { Service: { Failover: { Targets: [{ [field]: name }] } } }],
  ["/v1/acl/token", { [field]: name }],
];

test.each([
  ["Namespace", "theirs"],
  ["Namespace", "*"],
  ["Partition", "ours"],
] as const)("an agent refuses the %s %s in every place", async (field, name) => {
  const local: Parameters<typeof send> = ["/v1/agent/service/register", { Name: "a", [field]: name }];
  for (const form of [...forms(field, name), local])
    expect(await send(...form), form[0]).toEqual({
      status: 400,
      text: expect.stringContaining("Heddle has no"),
      received: [],
    });
});

test.each([
  ["Namespace", ""],
  ["Namespace", "default"],
  ["Namespace", "ours"],
  ["Partition", ""],
  ["Partition", "default"],
] as const)("an agent forwards the %s %j as the default", async (field, name) => {
  for (const form of forms(field, name))
    expect((await send(...form)).received, form[0]).toEqual([expect.not.stringContaining("ours")]);
});

test("other parameters, values and metadata stay as they are", async () => {
  expect((await send("/v1/kv/a?x=%ff+&ns=ours&raw")).received).toEqual(["/v1/kv/a?x=%ff+&raw"]);
  for (const [target, body] of [
    ["/v1/kv/a", { Namespace: "theirs" }],
    ["/v1/event/fire/a", { Namespace: "ours" }],
    ["/v1/catalog/register", { NodeMeta: { partition: "1" }, Service: { Meta: { namespace: "ours" } } }],
  ] as const)
    expect((await send(target, body)).received).toEqual([`${target} ${JSON.stringify(body)}`]);
});

test("a second parameter and the rules of an auth method are refused", async () => {
  expect((await send("/v1/kv/a?ns=default&ns=theirs")).status).toBe(400);
  expect((await send("/v1/acl/auth-method", { NamespaceRules: [{ BindNamespace: "a" }] })).status).toBe(400);
  expect((await send("/v1/acl/auth-method", { NamespaceRules: [] })).status).toBe(200);
});

test("an agent refuses a namespace in a definition file, with its line", () => {
  const text = 'service {\n  name = "web"\n  namespace = "ours"\n}';
  const errors = (consulNamespace?: string) =>
    readDefinitions("web.hcl", text, undefined, { consulNamespace }).errors.map(({ message }) => message);
  expect(errors()).toEqual([expect.stringMatching(/line 3.*--consul-namespace/)]);
  expect(errors("ours")).toEqual([]);
});

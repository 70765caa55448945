/** Clients cannot write the records that agents keep for themselves, by any route and with any token. */
import { describe, expect, test } from "vitest";
import { containerNameKind, defaultAgentLimits, planService } from "../../registry/index.ts";
import { firstToken, startApi } from "../../test/fixtures/api.ts";

const group = "0123456789abcdef.policy-peers";
const member = { id: "policy-peers:0123456789abcdef:10.1.0.5", name: group };
const containerName = { id: "container:c0ffee000000:10.1.0.5:web", name: "web.shop.docker" };
const marks = { "heddle-source": "docker:engine", "heddle-container": "c0ffee" };

async function start(acl: "deny" | undefined) {
  const api = await startApi(acl ? { acl } : {});
  const send = async (path: string, body: unknown, token: string) => {
    const url = `http://127.0.0.1:${api.http.port}/v1/${path}`;
    const response = await fetch(url, {
      method: "PUT",
      headers: { "X-Consul-Token": token },
      body: JSON.stringify(body),
    });
    return { status: response.status, text: await response.text() };
  };
  const root = acl ? await firstToken(api) : "";
  for (const record of [member, containerName])
    await api.state.registerService({ ...record, kind: containerNameKind, address: "10.1.0.5" });
  await api.state.registerService({ name: "web", meta: marks });
  await api.writer.syncNode("n1", 1, api.state.snapshot());
  const records = () => [
    api.state.snapshot(),
    api.registry.servicesOfNode("n1"),
    api.registry.checksOfNode("n1"),
    api.registry.nodes(),
  ];
  return { ...api, records, put: (path: string, body: unknown = {}) => send(path, body, root) };
}

type Write = readonly [path: string, body?: unknown];

function registrations({ id, name }: { id: string; name: string }): readonly Write[] {
  const Service = { ID: id, Service: name, Address: "10.1.0.9" };
  return [
    ["agent/service/register", { ID: id, Name: name, Address: "10.1.0.9" }],
    ["catalog/register", { Node: "n1", Service }],
    ["catalog/register", { Node: "outside", Address: "192.0.2.7", Service }],
    ["txn", [{ Service: { Verb: "set", Node: "n1", Service } }]],
  ];
}

function changes({ id }: { id: string }): readonly Write[] {
  const Check = { Node: "n1", CheckID: "down", Name: "down", ServiceID: id };
  return [
    ...registrations({ id, name: "other" }),
    [`agent/service/deregister/${id}`],
    [`agent/service/maintenance/${id}?enable=true`],
    ["agent/check/register", { Name: "down", ServiceID: id, TTL: "1s" }],
    ["catalog/register", { Node: "n1", Check }],
    ["catalog/deregister", { Node: "n1", ServiceID: id }],
    ["txn", [{ Service: { Verb: "delete", Node: "n1", Service: { ID: id } } }]],
    ["txn", [{ Check: { Verb: "set", Check } }]],
  ];
}

describe.each([
  ["without ACLs", undefined],
  ["with a management token", "deny"],
] as const)("%s, a client cannot", (_, acl) => {
  test.each<[string, readonly Write[]]>([
    [
      "join a selector",
      [group, group.toUpperCase(), ` ${group}`].flatMap((name) => registrations({ id: "mine", name })),
    ],
    ["change a member of a selector", changes(member)],
    ["change the name of a container", changes(containerName)],
    [
      "take the ID of a future record",
      registrations({ id: "container:0123456789ab:10.1.0.6:db", name: "db" }),
    ],
    [
      "set the kind of internal records",
      [["agent/service/register", { Name: "db.shop.docker", Kind: containerNameKind }]],
    ],
    ["mark a service as the registrar's", [["agent/service/register", { Name: "db", Meta: marks }]]],
    ["register the node's liveness", [["agent/check/register", { Name: "serfHealth", TTL: "1s" }]]],
  ])("%s", async (_, writes) => {
    const { put, records } = await start(acl);
    const before = records();
    for (const [path, body] of writes)
      expect(await put(path, body), path).toEqual({
        status: path === "txn" ? expect.toBeOneOf([400, 409]) : 400,
        text: expect.stringMatching(/reserved|internal record|Invalid service kind/),
      });
    expect(records()).toEqual(before);
  });
});

test("similar names stay free, and a service of the registrar can be written back", async () => {
  const { put } = await start(undefined);
  for (const body of [
    { Name: "my.policy-peers" },
    { Name: "a", ID: "container:a" },
    { Name: "web", Meta: marks },
  ])
    expect((await put("agent/service/register", body)).status).toBe(200);
});

test("a record that an earlier release accepted can be deleted", async () => {
  const { put, writer, registry } = await start(undefined);
  const { service } = planService("n1", { name: "planted" }, defaultAgentLimits);
  const id = "policy-peers:0123456789abcdef:10.1.0.9";
  await writer.registerService({ ...service, id, name: group });
  expect((await put("catalog/deregister", { Node: "n1", ServiceID: id })).status).toBe(200);
  expect(registry.service(group).map((instance) => instance.service.id)).toEqual([member.id]);
});

test("a snapshot cannot bring an internal record", async () => {
  const { writer, store } = await start(undefined);
  const [stored] = (await store.range("catalog/services/n1/policy-peers")).items;
  const record = { key: "catalog/services/outside/member", value: stored?.value ?? new Uint8Array() };
  expect(stored).toBeDefined();
  await expect(writer.restoreSnapshot([record])).rejects.toMatchObject({ code: "REGISTRY_SNAPSHOT_INVALID" });
});

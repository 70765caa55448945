/** Details of Consul's answers that its clients rely on, checked on a running node. */
import { Resolver } from "node:dns/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";
import { dns, http, OneNode } from "./one-node.ts";

let node: OneNode;
beforeAll(async () => {
  node = await OneNode.start("--node-meta", "rack=r1");
});
afterAll(() => node?.dispose());

async function call(method: string, path: string, body?: unknown) {
  const response = await fetch(`http://${http.host}:${http.port}/v1/${path}`, {
    method,
    body: JSON.stringify(body),
  });
  const { status, headers } = response;
  return { status, headers, index: BigInt(headers.get("x-consul-index") ?? 0), text: await response.text() };
}

async function done(method: string, path: string, body?: unknown) {
  const { status, text } = await call(method, path, body);
  expect(status, text).toBe(200);
  return JSON.parse(text || "null");
}

const get = (path: string) => done("GET", path);
const put = (path: string, body?: unknown) => done("PUT", path, body);
const register = (Node: string, fields: object) =>
  put("catalog/register", { Node, Address: "192.0.2.1", ...fields });

async function refusal(path: string, body?: unknown): Promise<string> {
  const { status, text } = await call("PUT", path, body);
  expect(status, text).toBe(400);
  return text;
}

describe("the catalog", () => {
  test.each([
    [
      { Passing: 0, Warning: 0 },
      { Passing: 1, Warning: 1 },
    ],
    [
      { Passing: 5, Warning: 0 },
      { Passing: 5, Warning: 0 },
    ],
  ])("stores the weights %j as %j", async (Weights, stored) => {
    const Service = { Service: "weighted", Weights };
    await register("weights", { Service });
    await put("txn", [{ Service: { Verb: "set", Node: "weights", Service: { ...Service, ID: "second" } } }]);
    expect(await get("catalog/service/weighted")).toMatchObject([
      { ServiceWeights: stored },
      { ServiceWeights: stored },
    ]);
  });

  test("shows an agent's metadata, and refuses to change it", async () => {
    expect(await get("catalog/nodes?node-meta=rack:r1")).toMatchObject([{ Node: "n1" }]);
    expect(await get("catalog/nodes?node-meta=consul-network-segment:")).toMatchObject([
      { Node: "n1", Meta: { "consul-version": expect.stringMatching(/^1\./) } },
    ]);
    await put("catalog/register", { Node: "n1", NodeMeta: { rack: "r1" } });
    expect(await refusal("catalog/register", { Node: "n1", NodeMeta: { rack: "r2" } })).toContain(
      "--node-meta",
    );
  });

  test("ignores the node's fields with SkipNodeUpdate", async () => {
    const before = await get("catalog/node/n1");
    await register("n1", { SkipNodeUpdate: true, NodeMeta: { rack: "r2" } });
    expect((await get("catalog/node/n1")).Node).toEqual(before.Node);
  });

  test("creates an unknown node with SkipNodeUpdate; DNS waits for its address", async () => {
    const ids = ["a", "b", "c"];
    await Promise.all(
      ids.map((ID) =>
        register("late", { Address: "", SkipNodeUpdate: true, Service: { ID, Service: "early" } }),
      ),
    );
    expect(await get("catalog/service/early")).toMatchObject(
      ids.map((ServiceID) => ({ ServiceID, Address: "" })),
    );
    const resolver = new Resolver();
    resolver.setServers([`${dns.host}:${dns.port}`]);
    const resolve = () => resolver.resolve4("early.service.consul");
    await expect(resolve()).rejects.toThrow(/ENODATA|ENOTFOUND/);
    await register("late", {});
    expect(await waitFor("the address", () => resolve().catch(() => undefined))).toEqual(["192.0.2.1"]);
  });

  test("returns a check's Definition without its empty fields, and derives the type", async () => {
    const kept = { HTTP: "http://192.0.2.1/", Header: { Accept: ["text/plain"] } };
    await register("probed", {
      Check: { CheckID: "c", Definition: { ...kept, interval: "90s", Timeout: "0s", TCP: "" } },
    });
    const [{ Name, Type, Definition }] = await get("health/node/probed");
    expect([Name, Type, Definition]).toEqual(["", "http", { ...kept, Interval: "1m30s" }]);
  });

  test("finds a node by its id in any case", async () => {
    const ID = "ABCDEF01-1111-2222-3333-44444444444A";
    await register("capital", { ID });
    const { Results } = await put("txn", [{ Node: { Verb: "get", Node: { ID: ID.toLowerCase() } } }]);
    expect(Results).toMatchObject([{ Node: { Node: "capital", ID } }]);
  });

  test("has no instances of a peer without a link", async () => {
    await register("own", { Service: { Service: "own" } });
    for (const path of ["catalog/service/own?", "health/service/own?index=1&wait=10ms&"])
      expect(await call("GET", `${path}peer=nope`)).toMatchObject({ status: 200, text: "[]", index: 1n });
  });

  test("returns a node's absent id and a check's absent tags in a transaction as Consul does", async () => {
    const { Results } = await put("txn", [
      { Node: { Verb: "set", Node: { Node: "bare", Address: "192.0.2.1" } } },
      { Check: { Verb: "set", Check: { Node: "bare", CheckID: "c" } } },
    ]);
    expect(Results).toMatchObject([{ Node: { ID: "" } }, { Check: { ServiceTags: null } }]);
  });

  test("reports a cached read with its age", async () => {
    const { headers } = await call("GET", "health/service/web?cached");
    expect([headers.get("x-cache"), headers.get("age")]).toEqual(["HIT", "0"]);
    expect((await call("GET", "health/service/web")).headers.has("x-cache")).toBe(false);
  });

  test.each([
    "Service.Connect.Native == False",
    "Service.Proxy.Upstreams is empty",
    "Service.Proxy.MeshGateway.Mode != local",
    "Service.Locality.Zone != a",
    "lan not in Service.TaggedAddresses",
  ])("treats an omitted field as empty in the filter %s", async (filter) => {
    await register("plain", { Service: { Service: "plain" } });
    expect(await get(`health/service/plain?filter=${filter}`)).toHaveLength(1);
  });
});

test("Locality and SocketPath reach the catalog", async () => {
  const fields = { Locality: { Region: "eu", Zone: "eu-1" }, SocketPath: "/run/web.sock" };
  await node.register({ Name: "local", ...fields });
  expect(await get("agent/service/local")).toMatchObject(fields);
  const listed = await waitFor("the service", async () => (await get("catalog/service/local"))[0]);
  expect(listed).toMatchObject({ ServiceLocality: fields.Locality, ServiceSocketPath: fields.SocketPath });
});

test("a service cannot take the check of another one", async () => {
  const Check = { CheckID: "shared", Name: "shared", TTL: "1m" };
  const owned = 'belongs to service "first"';
  await node.register({ Name: "first", Check });
  await node.register({ Name: "first", Port: 80, Check });
  expect(await refusal("agent/service/register", { Name: "second", Check })).toContain(owned);
  expect(await get("agent/services")).not.toHaveProperty("second");
  await node.register({ Name: "second" });
  expect(await refusal("agent/check/register", { ...Check, ServiceID: "second" })).toContain(owned);
  expect(await refusal("agent/check/register", Check)).toContain(owned);
  const ofNode = { CheckID: "of-node", Name: "of-node", TTL: "1m", Status: "passing" };
  await put("agent/check/register", ofNode);
  expect(await refusal("agent/service/register", { Name: "second", Check: ofNode })).toContain(
    "belongs to the node",
  );
  await put("agent/check/deregister/of-node", {});
  await node.deregister("first");
  await node.register({ Name: "second", Check });

  const external = (Service: string) => ({
    Node: "checked",
    Address: "192.0.2.1",
    Service: { Service },
    Check: { CheckID: "shared", ServiceID: Service },
  });
  await put("catalog/register", external("first"));
  expect(await refusal("catalog/register", external("second"))).toContain(owned);
});

test("maintenance is named in the check's type and in X-Consul-Reason", async () => {
  await node.register({ Name: "paused" });
  await put("agent/service/maintenance/paused?enable=true");
  const { headers, text } = await call("GET", "agent/health/service/id/paused");
  expect(headers.get("x-consul-reason")).toBe("maintenance");
  expect(JSON.parse(text).Checks).toMatchObject([{ Type: "maintenance" }]);
});

test("a small number as an interval means seconds", async () => {
  await node.register({ Name: "timed", Check: { TCP: `${http.host}:${http.port}`, Interval: 10 } });
  expect(await get("agent/checks")).toMatchObject({ "service:timed": { Interval: "10s" } });
});

const probed = (Definition: object) => ({
  Node: "x",
  Address: "192.0.2.1",
  Check: { Name: "c", Definition },
});

test.each([
  ["agent/check/register", '"60s"', { Name: "c", TTL: 60 }],
  ["session/create", '"60s"', { TTL: 60 }],
  ["catalog/register", '"60s"', probed({ Interval: 60 })],
  ["catalog/register", "lists of strings", probed({ Header: { Accept: "text/plain" } })],
  ["catalog/register", "shorten it", probed({ Body: "x".repeat(20_000) })],
  ["txn", "base64", [{ KV: { Verb: "set", Key: "k", Value: "plain text!" } }]],
  ["kv/k?cas=", "Invalid cas index", "value"],
])("%s refuses a mistake with the words %s", async (path, words, body) => {
  expect(await refusal(path, body)).toContain(words);
});

test.each([undefined, ["serfHealth"]])(
  "a session returns the older field Checks as it was sent: %j",
  async (Checks) => {
    const { ID } = await put("session/create", { Checks });
    const [session] = await get(`session/info/${ID}`);
    expect([session.Checks, session.NodeChecks]).toEqual([Checks, ["serfHealth"]]);
  },
);

test("ids of sessions and queries work in capital letters", async () => {
  const { ID } = await put("session/create");
  const Session = ID.toUpperCase();
  expect(await put(`session/renew/${Session}`)).toMatchObject([{ ID }]);
  expect(await put(`kv/lock?acquire=${Session}`)).toBe(true);
  await put("txn", [{ KV: { Verb: "unlock", Key: "lock", Session } }]);
  const query = await done("POST", "query", { Session, Service: { Service: "web" } });
  expect(await get(`query/${query.ID.toUpperCase()}`)).toMatchObject([{ Session: ID }]);
  expect(await get(`query/${query.ID.toUpperCase()}/execute`)).toMatchObject({ Service: "web" });
  await put(`session/destroy/${Session}`);
  expect(await get(`session/info/${ID}`)).toEqual([]);
});

test("a template without a type keeps its settings, and matches no other name", async () => {
  const Template = { Type: "", Regexp: "", RemoveEmptyTags: true };
  const { ID } = await done("POST", "query", { Name: "exact", Template, Service: { Service: "web" } });
  expect(await get(`query/${ID}`)).toMatchObject([{ Template }]);
  expect((await call("GET", "query/exactly/execute")).status).toBe(404);
});

test("a query for an unknown datacenter is not created here", async () => {
  expect((await call("POST", "query?dc=nope", { Service: { Service: "web" } })).text).toBe(
    "No path to datacenter",
  );
});

test("the index of events names the newest listed one, and only an equal index blocks", async () => {
  const list = (index: bigint, wait = "1m") =>
    call("GET", `event/list?name=deploy&index=${index}&wait=${wait}`);
  expect((await list(1n, "10ms")).index).toBe(1n);
  let index = 1n;
  for (let round = 0; round < 4; round++) {
    const waiting = list(index);
    await put("event/fire/other");
    const id = BigInt(`0x${(await put("event/fire/deploy")).ID.replaceAll("-", "")}`);
    index = (id >> 64n) ^ BigInt.asUintN(64, id);
    expect((await waiting).index).toBe(index);
  }
  expect((await list(index + 1n)).index).toBe(index);
});

test("a query for the CA roots blocks until they are rotated", async () => {
  const roots = "agent/connect/ca/roots";
  const { index, text } = await call("GET", roots);
  const waiting = call("GET", `${roots}?index=${index}`);
  await put("kv/unrelated");
  expect(await call("GET", `${roots}?index=${index}&wait=10ms`)).toMatchObject({ index, text });
  node.run(heddleCommand("ca", "rotate", "--run-dir", node.path("run/")));
  expect((await waiting).index).toBeGreaterThan(index);
  expect((await waiting).text).not.toBe(text);
});

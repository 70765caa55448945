/** Nodes without an agent, registered and deregistered directly in the catalog, as by consul-esm and scripts. */
import { describe, expect, test } from "vitest";
import { type NodeRecord, Rights } from "../../registry/index.ts";
import { type Api, startApi, until } from "../../test/fixtures/api.ts";
import { guardedWrites } from "../access/guarded-writes.ts";

async function put(api: Api, path: string, body: unknown) {
  const { status, body: bytes } = await api.client.exchange(
    "PUT",
    `/v1/catalog/${path}`,
    JSON.stringify(body),
  );
  return [status, bytes.toString()];
}

async function get(api: Api, path: string) {
  return JSON.parse((await api.client.exchange("GET", `/v1/${path}`)).body.toString());
}

const google = {
  Node: "ext",
  Address: "192.0.2.7",
  NodeMeta: { "external-node": "true" },
  Service: { ID: "search1", Service: "search", Port: 80, Tags: ["v1"] },
  Check: { CheckID: "service:search1", Name: "up", Status: "passing", ServiceID: "search1" },
};

describe("register", () => {
  test("makes node, service and check visible to all readers; the node's id is never empty and does not change", async () => {
    const api = await startApi();
    expect(await put(api, "register", google)).toEqual([200, "true"]);
    const [{ Node, Service, Checks }] = await get(api, "health/service/search?passing");
    expect(Node).toMatchObject({ Node: "ext", Address: "192.0.2.7", Meta: { "external-node": "true" } });
    expect(Node.ID).toMatch(/^[0-9a-f]{8}-/);
    expect(Service).toMatchObject({ ID: "search1", Tags: ["v1"], Port: 80 });
    expect(Checks).toMatchObject([
      { CheckID: "service:search1", ServiceName: "search", ServiceTags: ["v1"] },
    ]);
    await put(api, "register", { Node: "ext", Address: "192.0.2.8" });
    const { Node: moved, Services } = await get(api, "catalog/node-services/ext");
    expect(moved).toMatchObject({ Address: "192.0.2.8", ID: Node.ID });
    expect(Services).toMatchObject([{ ID: "search1" }]);
    expect(await get(api, "catalog/node-services/absent")).toEqual({ Node: null, Services: null });
  });

  test("a repeated registration changes nothing and wakes no reader", async () => {
    const api = await startApi();
    await put(api, "register", google);
    const before = api.registry.index;
    await put(api, "register", google);
    expect(api.registry.index).toBe(before);
  });

  test("SkipNodeUpdate leaves the node unchanged", async () => {
    const api = await startApi();
    await put(api, "register", google);
    const more = { Node: "ext", SkipNodeUpdate: true, Service: { Service: "mail" } };
    expect(await put(api, "register", more)).toEqual([200, "true"]);
    expect(api.registry.node("ext")?.address).toBe("192.0.2.7");
    expect(api.registry.servicesOfNode("ext").map(({ id }) => id)).toEqual(["mail", "search1"]);
  });

  test("a fabric node accepts services, but only its agent can change the node itself", async () => {
    const api = await startApi();
    expect(await put(api, "register", { Node: "n1", Service: { Service: "x" } })).toEqual([200, "true"]);
    expect(api.registry.node("n1")?.fabric).toBeDefined();
    expect((await put(api, "register", { Node: "n1", Address: "192.0.2.9" }))[0]).toBe(400);
    expect((await put(api, "deregister", { Node: "n1" }))[0]).toBe(400);
  });

  test.each([
    [{}, "Must provide node"],
    [{ Node: "x" }, "Must provide address if SkipNodeUpdate is not set"],
    [{ Node: "x", Address: "192.0.2.1", Service: {} }, "Must provide service name"],
    [
      { Node: "x", Address: "192.0.2.1", Check: { CheckID: "c", ServiceID: "none" } },
      "Missing service registration",
    ],
    [
      { Node: "x", Address: "192.0.2.1", Check: { CheckID: "c", Status: "fine" } },
      "Invalid check status: 'fine'",
    ],
  ])("%j is rejected as a whole", async (body, text) => {
    const api = await startApi();
    expect(await put(api, "register", body)).toEqual([400, text]);
    expect(api.registry.node("x")).toBeUndefined();
  });
});

test("deregister deletes a check, a service with its checks, or a node with everything; repeating it is harmless", async () => {
  const api = await startApi();
  await put(api, "register", { ...google, Checks: [{ CheckID: "ping", Status: "passing" }] });
  const gone = async (body: object) => {
    for (let times = 0; times < 2; times++)
      expect(await put(api, "deregister", { Node: "ext", ...body })).toEqual([200, "true"]);
  };
  await gone({ CheckID: "ping" });
  expect(api.registry.checksOfNode("ext").map(({ id }) => id)).toEqual(["service:search1"]);
  await gone({ ServiceID: "search1" });
  expect([api.registry.service("search"), api.registry.checksOfNode("ext")]).toEqual([[], []]);
  await gone({});
  expect(api.registry.node("ext")).toBeUndefined();
});

test("sessions work on nodes without an agent and depend on their checks", async () => {
  const api = await startApi();
  await put(api, "register", google);
  const session = { Node: "ext", NodeChecks: ["service:search1"] };
  const { body } = await api.client.exchange("PUT", "/v1/session/create", JSON.stringify(session));
  const { ID } = JSON.parse(body.toString());
  await put(api, "register", { ...google, Check: { ...google.Check, Status: "critical" } });
  await until(() => !api.registry.session(ID));
});

test("Consul's npm client registers and deregisters", async () => {
  const { consul } = await startApi();
  await consul.catalog.register({
    node: "ext",
    address: "192.0.2.7",
    service: { service: "mail", port: 25 },
  } as never);
  expect(await consul.catalog.service.nodes("mail")).toMatchObject([{ Node: "ext", ServicePort: 25 }]);
  expect(await consul.catalog.node.services("ext")).toMatchObject({ Node: { Node: "ext" } });
  await consul.catalog.deregister({ node: "ext" });
  expect(await consul.catalog.node.list()).toHaveLength(1);
});

describe("a host name as the address of a node", () => {
  const rds = { ...google, Address: "db.example.org" };

  test("is returned as it was written, until an IP address replaces it", async () => {
    const api = await startApi();
    for (const Address of [rds.Address, "192.0.2.7"]) {
      expect(await put(api, "register", { ...rds, Address })).toEqual([200, "true"]);
      expect(await get(api, "catalog/service/search")).toMatchObject([{ Address, ServiceAddress: "" }]);
      expect(await get(api, "health/service/search")).toMatchObject([{ Node: { Address } }]);
    }
  });

  test("cannot be changed with the right to a service alone", async () => {
    const api = await startApi();
    const { registry, writer } = api;
    await put(api, "register", rds);
    const rules = [{ resource: "service", match: "exact", name: "search", access: "write" }] as const;
    const writes = guardedWrites(
      writer,
      registry,
      new Rights({ accessor: "a", defaultAccess: "deny", rules }),
    );
    const node = registry.node("ext") as NodeRecord;
    const set = (hostName: string) =>
      writes.txn([{ kind: "node", verb: "set", index: 0, record: { ...node, hostName } }]);
    expect((await set(rds.Address)).errors).toEqual([]);
    await expect(set("other.example.org")).rejects.toThrow("Permission denied");
  });

  test.each(["db example", "10.0.0.256", "db..example"])("is refused if it is %j", async (Address) => {
    const [status, text] = await put(await startApi(), "register", { ...rds, Address });
    expect([status, text]).toEqual([400, expect.stringContaining("neither an IP address nor a host name")]);
  });
});

test("a request about the entries of a peer is refused, and leaves those of this datacenter alone", async () => {
  const api = await startApi();
  await put(api, "register", google);
  const refused = [400, expect.stringContaining("PeerName")];
  expect(await put(api, "deregister", { Node: "ext", PeerName: "west" })).toEqual(refused);
  expect(await put(api, "register", { Node: "ext", Address: "192.0.2.9", PeerName: "west" })).toEqual(
    refused,
  );
  expect(api.registry.node("ext")?.address).toBe(google.Address);
  for (const list of ["exported-services", "imported-services"])
    expect((await api.client.exchange("GET", `/v1/${list}`)).status).toBe(501);
});

/**
 * Registrations as people and templates write them: cleaned, rejected with an explanation, or accepted with a
 * warning.
 */
import { expect, test } from "vitest";
import { type Api, startApi } from "../../test/fixtures/api.ts";
import { Warnings } from "./warnings.ts";

async function call(api: Api, line: string, body?: object) {
  const [method = "GET", path = "/"] = line.split(" ");
  const { status, headers, body: bytes } = await api.client.exchange(method, path, JSON.stringify(body));
  return { status, warning: headers["x-heddle-warning"], text: bytes.toString() };
}

const register = "PUT /v1/agent/service/register";

test("a service is found by its name without surrounding quotes and blanks", async () => {
  const api = await startApi();
  expect(await call(api, register, { Name: '"web"', Address: " 10.0.0.3 ", Port: 80 })).toMatchObject({
    status: 200,
    warning: undefined,
  });
  const services = JSON.parse((await call(api, "GET /v1/agent/services")).text);
  expect(services).toMatchObject({ web: { Service: "web", Address: "10.0.0.3" } });
  expect((await call(api, "PUT /v1/agent/service/deregister/%22web%22")).status).toBe(200);
  expect((await call(api, "GET /v1/agent/services")).text).toBe("{}");
});

test("tags are returned as they were sent, also repeated, empty and long ones, and listed once", async () => {
  const api = await startApi();
  const long = "x".repeat(2000);
  const Tags = ["b", "", "b", long];
  await call(api, register, { Name: "web", Tags });
  expect(JSON.parse((await call(api, "GET /v1/agent/services")).text)).toMatchObject({ web: { Tags } });
  await call(api, "PUT /v1/catalog/register", {
    Node: "ext",
    Address: "10.0.0.7",
    Service: { Service: "db", Tags },
  });
  expect(JSON.parse((await call(api, "GET /v1/catalog/services")).text).db).toEqual(["", "b", long]);
});

test("the catalog cleans names of nodes and services, and also finds them by the original text", async () => {
  const api = await startApi();
  const body = { Node: " ext ", Address: "[fd00::7]", Service: { Service: '"db"' } };
  expect((await call(api, "PUT /v1/catalog/register", body)).status).toBe(200);
  for (const name of ["db", "%22db%22", "%20db"]) {
    const [found] = JSON.parse((await call(api, `GET /v1/catalog/service/${name}`)).text);
    expect(found).toMatchObject({ Node: "ext", Address: "fd00::7", ServiceName: "db" });
  }
});

test.each(["10.0.0.300", "0.0.0.0", "10.0.0.1:80", "a b"])("the address %j is rejected", async (Address) => {
  const api = await startApi();
  for (const body of [
    { Name: "web", Address },
    { Name: "web", TaggedAddresses: { lan: { Address } } },
  ])
    expect(await call(api, register, body)).toMatchObject({
      status: 400,
      text: expect.stringContaining("neither an IP address nor a host name"),
    });
});

test("the format of Consul's definition files is accepted, with one definition per request", async () => {
  const api = await startApi();
  expect((await call(api, register, { service: { name: "web", port: 80 } })).status).toBe(200);
  const check = { check: { name: "disk", ttl: "1m" } };
  expect((await call(api, "PUT /v1/agent/check/register", check)).status).toBe(200);
  expect(await call(api, register, { services: [{ name: "a" }, { name: "b" }] })).toMatchObject({
    status: 400,
    text: 'One request registers one service: send each entry of "services" separately',
  });
  expect(await call(api, register, { service: "web" })).toMatchObject({ text: "Missing service name" });
});

test("a service with a sidecar is registered without it, with a warning in the response", async () => {
  const api = await startApi();
  expect(await call(api, register, { Name: "web", Connect: { SidecarService: {} } })).toMatchObject({
    status: 200,
    warning: expect.stringContaining('service "web" is registered without its sidecar'),
  });
  expect(Object.keys(JSON.parse((await call(api, "GET /v1/agent/services")).text))).toEqual(["web"]);
});

test("a name that DNS cannot carry is accepted with a warning in the response", async () => {
  const api = await startApi();
  expect(await call(api, register, { Name: "grün" })).toMatchObject({
    status: 200,
    warning: expect.stringContaining('service "gr\\u00fcn" has no DNS name'),
  });
  const body = { Node: "ext", Address: "192.0.2.7", Service: { Service: "api.v1" } };
  expect(await call(api, "PUT /v1/catalog/register", body)).toMatchObject({
    status: 200,
    warning: expect.stringContaining('service "api.v1" has no DNS name'),
  });
});

test.each([
  [{ "heddle-virtual-advertise": "yes" }, 'heddle-virtual-advertise: "yes" is ignored; write true or false'],
  [{ "heddle-virtual-sticky": "1" }, 'heddle-virtual-sticky: "1" is ignored'],
  [
    { "heddle-virtual-advertize": "true" },
    '"heddle-virtual-advertize" is ignored; use one of heddle-virtual,',
  ],
  [{ "heddle-virtual-advertise-address": "192.0.2.9" }, "is ignored; add heddle-virtual-advertise: true"],
  [{ "heddle-virtual": "True", "heddle-virtual-advertise": "false", other: "yes" }, undefined],
])("the metadata %j of a service address gets the warning %s", async (Meta, text) => {
  const api = await startApi();
  const expected = { status: 200, warning: text && expect.stringContaining(text) };
  expect(await call(api, register, { Name: "web", Meta })).toMatchObject(expected);
  const body = { Node: "ext", Address: "192.0.2.7", Service: { Service: "web", Meta } };
  expect(await call(api, "PUT /v1/catalog/register", body)).toMatchObject(expected);
});

test("a transaction warns about the services that it writes", async () => {
  const api = await startApi();
  await call(api, "PUT /v1/catalog/register", { Node: "ext", Address: "192.0.2.7" });
  const txn = (verb: string) =>
    call(api, "PUT /v1/txn", [
      { Service: { Verb: verb, Node: "ext", Service: { ID: "a", Service: "api.v1" } } },
    ]);
  expect(await txn("set")).toMatchObject({ status: 200, warning: expect.stringContaining("api.v1") });
  expect(await txn("delete")).toMatchObject({ status: 200, warning: undefined });
});

test("the log contains each warning once", () => {
  const logged: string[] = [];
  const warnings = new Warnings((warning) => logged.push(warning));
  for (const each of [[], ["first"], ["first", "second"]]) warnings.headers(each);
  expect(logged).toEqual(["first", "second"]);
});

test("with EnableTagOverride, the catalog's tags outlast a full sync, but not a new registration", async () => {
  const api = await startApi();
  const Service = { Service: "db", Tags: ["primary"], EnableTagOverride: true };
  const accepted = { status: 200, warning: undefined };
  expect(await call(api, "PUT /v1/catalog/register", { Node: "n1", Service })).toMatchObject(accepted);
  const stored = () => api.registry.serviceOfNode("n1", "db") ?? expect.unreachable();
  const epoch = api.registry.node("n1")?.fabric?.epoch ?? expect.unreachable();
  const tagsAfter = async (full: boolean, change: object) => {
    await api.writer.syncNode("n1", epoch, { full, services: [{ ...stored(), ...change }], checks: [] });
    await api.registry.barrier();
    return stored().tags;
  };
  expect(await tagsAfter(true, { tags: ["standby"], port: 5432 })).toEqual(["primary"]);
  expect(stored().port).toBe(5432);
  expect(await tagsAfter(false, { tags: ["standby"] })).toEqual(["standby"]);
  expect(await tagsAfter(true, { tags: ["own"], enableTagOverride: false })).toEqual(["own"]);
});

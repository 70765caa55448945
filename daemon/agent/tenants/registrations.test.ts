/** An agent's API and registrations, synced to a server with two tenants. */
import { expect, onTestFinished, test, vi } from "vitest";
import { createApi } from "../../../api/index.ts";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import { systemClock as clock } from "../../../base/clock/index.ts";
import { RegistrationSync } from "../../../control/agent/registration-sync.ts";
import { controlClientLimits } from "../../../control/index.ts";
import { handleRegistrations } from "../../../control/server/session/registrations.ts";
import { allowsTarget } from "../../../health/index.ts";
import type { PublishedPort } from "../../../overlay/index.ts";
import type { Endpoint } from "../../../plugins/index.ts";
import { noRights, serviceRangesWrite } from "../../../registry/index.ts";
import { tenantOpenings } from "../../../registry/tenancy/openings.ts";
import { MemoryStore } from "../../../store/index.ts";
import { agentSelf } from "../../../test/fixtures/api.ts";
import { twoTenants } from "../../../test/fixtures/tenancy.ts";
import { tenantFabric } from "../../../test/fixtures/tenant-fabric.ts";
import { registrationSource } from "../connection/server-connection.ts";
import { confirmedRegistrations } from "../registrations/confirmed-registrations.ts";
import { openRegistrations } from "../registrations/registrations.ts";
import { followTenants } from "./follow-tenants.ts";
import { NodeContainers } from "./service-containers.ts";

const ignore = () => undefined;
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
const db = { Name: "physics-db", Address: "10.60.0.5", Port: 80 };
const ttl = { TTL: "1h" };
const hourly = { Interval: "1h" };

async function open(limits = {}) {
  const fabric = await tenantFabric();
  const { registry, writer } = fabric;
  const registrations = await openRegistrations({
    node: "n1",
    store: new MemoryStore(),
    enableScripts: true,
    ask: fabric.handle,
    limits,
    log,
    // No check ever runs.
    clock: Object.assign(Object.create(clock), { setTimer: () => ({ cancel: ignore }) }),
  });
  const { state, onRefused } = registrations;
  const source = { ...registrationSource(state), onRefused };
  const sync = new RegistrationSync({
    source,
    clock,
    random: Math.random,
    limits: controlClientLimits,
    onFailure: ignore,
  });
  onTestFinished(() => {
    sync.close();
    return registrations.close();
  });
  sync.connected((sequence, body) => {
    void handleRegistrations({ registry, writer, node: "n1", epoch: 1 }, { body } as never).then((answer) =>
      sync.acknowledged({ refused: {}, ...answer, sequence } as never),
    );
  });
  const node = { endpoints: [] as Endpoint[], published: [] as PublishedPort[], nowMs: 0 };
  const containers = new NodeContainers({
    state,
    log,
    hooks: [],
    clock: { monotonicMs: () => node.nowMs },
    underlay: { addresses: [parseIp("192.0.2.1")] },
    dataplane: {
      get view() {
        return registry;
      },
      endpoints: { list: () => node.endpoints, published: () => node.published },
    },
  });
  const handle = createApi({
    containers: async () => containers,
    self: agentSelf,
    clock,
    agent: confirmedRegistrations(registrations, { flushRegistrations: () => sync.flush() }, clock),
    rightsOf: (secret) => fabric.acl?.rights.of(secret) ?? noRights,
    tenants: () => registry.acl.tenants,
    tenancy: () => registry.tenancy,
  });
  const agent = async (token: string, line: string, content?: object) => {
    const [method = "", path] = line.split(" ");
    const body = Buffer.from(JSON.stringify(content) ?? "");
    const response = await handle({
      method,
      target: `/v1/agent/${path}`,
      headers: { "x-consul-token": token },
      body,
    });
    return `${response.status} ${await new Response(response.body as never).text()}`.trim();
  };
  return {
    ...fabric,
    registrations,
    node,
    containers,
    state,
    agent,
    register: (token: string, service: object) => agent(token, "PUT service/register", service),
    setQuotas: (quotas: object) => fabric.ask(fabric.root, "PUT", "/v1/heddle/tenants/physics", { quotas }),
    async catalog() {
      await sync.flush();
      return registry
        .servicesOfNode("n1")
        .map(({ name }) => name)
        .sort();
    },
  };
}

test("a tenant registers a service in its pools, whose checks reach only those", async () => {
  const { register, physics, state, catalog } = await open();
  expect(await register(physics, { ...db, Check: { HTTP: "http://db.example/", ...hourly } })).toBe("200");
  expect(await catalog()).toEqual(["physics-db"]);
  const allowed = state.check("service:physics-db")?.definition.allowed ?? expect.unreachable();
  const reached = ["10.60.9.9", "10.61.0.5", "127.0.0.1"].filter((ip) => allowsTarget(allowed, ip, 80));
  expect(reached).toEqual(["10.60.9.9"]);
});

test("a request about one service or check lists no others, and finds none of another tenant", async () => {
  const { register, agent, physics, genomics, state } = await open();
  const lists = [vi.spyOn(state, "services"), vi.spyOn(state, "checks")];
  await register(physics, { Name: "physics-first", Address: db.Address });
  for (const list of lists) list.mockClear();
  expect(await register(physics, { ...db, Check: ttl })).toBe("200");
  for (const line of [
    "PUT check/pass/service:physics-db",
    "GET health/service/id/physics-db",
    "PUT service/deregister/physics-db",
  ]) {
    expect(await agent(genomics, line), line).toMatch(/^404/);
    expect(await agent(physics, line), line).toMatch(/^200/);
  }
  for (const list of lists) expect(list).not.toHaveBeenCalled();
});

test("a refusal says what would work, and changes nothing", async () => {
  const { register, physics, state } = await open();
  for (const [change, advice] of [
    [{ Name: "db" }, /^403 .*such as "physics-db"/],
    [{ ID: "db-1" }, /^403 .*such as "physics-db-1"/],
    [{ Check: { CheckID: "up", ...ttl } }, /^403 .*such as "physics-up"/],
    [{ Address: "" }, /^400 .*use an address in 10.60.0.0\/16/],
    [{ Address: "db.example" }, /^400 .*outside/],
    [{ TaggedAddresses: { wan: { Address: "10.61.0.5" } } }, /^400 .*outside/],
    [{ Meta: { "heddle-failover": "genomics-db@dc1" } }, /^400 .*"physics-genomics-db@dc1"/],
    [{ Check: { TCP: "127.0.0.1:22", ...hourly } }, /^400 .*outside/],
    [{ Check: { Args: ["true"], ...hourly } }, /^400 .*runs no program/],
    [{ Check: { DockerContainerID: "a", Args: ["true"], ...hourly } }, /^400 .*runs no program/],
    [{ Check: { AliasService: "genomics-db" } }, /^400 .*only its own services/],
  ] as const)
    expect(await register(physics, { ...db, ...change })).toMatch(advice);
  expect(state.services()).toEqual([]);
});

test("a tenant gets the same answers with and without the entries of others", async () => {
  const { agent, call, register, root, physics, genomics, catalog } = await open();
  await register(physics, db);
  const answers = async () => {
    const all = [await agent(physics, "GET services"), await agent(physics, "GET checks")];
    const write = async (path: string, body: object) =>
      all.push((await call(physics, "PUT", path, body)).text);
    for (const ID of ["genomics-1", "plain"]) {
      const CheckID = `service:${ID}`;
      for (const line of [
        `GET service/${ID}`,
        `GET health/service/id/${ID}`,
        `PUT service/deregister/${ID}`,
        `PUT service/maintenance/${ID}?enable=true`,
        `PUT check/pass/${CheckID}`,
        `PUT check/deregister/${CheckID}`,
      ])
        all.push(await agent(physics, line));
      all.push(await register(physics, { ...db, ID }));
      for (const check of [{ ID: CheckID, ServiceID: db.Name }, { ServiceID: ID }])
        all.push(await agent(physics, "PUT check/register", { Name: "physics-up", ...check, ...ttl }));
      for (const entry of [{ ServiceID: ID }, { CheckID }])
        await write("/v1/catalog/deregister", { Node: "n1", ...entry });
      for (const Verb of ["get", "set", "delete"]) {
        await write("/v1/txn", [
          { Service: { Verb, Node: "n1", Service: { ID, Service: db.Name, Address: db.Address } } },
        ]);
        for (const Check of [
          { CheckID, ServiceID: db.Name },
          { CheckID: "physics-up", ServiceID: ID },
        ])
          await write("/v1/txn", [{ Check: { Verb, Check: { Node: "n1", ...Check } } }]);
      }
    }
    return all;
  };
  const alone = await answers();
  await register(genomics, { Name: "genomics-secret", ID: "genomics-1", Address: "10.61.0.5", Check: ttl });
  await register(root, { Name: "vault", ID: "plain", Check: ttl });
  await catalog();
  expect(await answers()).toEqual(alone);
  expect(await catalog()).toEqual(["genomics-secret", "physics-db", "vault"]);
});

test("a plain name at a tenant's address gets the prefix, and Nomad reads back what it sent", async () => {
  const { agent, register, root, physics, catalog } = await open();
  for (const n of [60, 61])
    await register(root, {
      Name: "db",
      ID: `_nomad-${n}`,
      Address: `10.${n}.0.5`,
      Meta: { a: "b" },
      Check: ttl,
    });
  expect(await catalog()).toEqual(["genomics-db", "physics-db"]);
  const read = async (token: string) => JSON.parse((await agent(token, "GET service/_nomad-60")).slice(4));
  expect(await read(root)).toEqual(expect.objectContaining({ Service: "db", Meta: { a: "b" } }));
  expect(await read(physics)).toMatchObject({ Service: "physics-db" });
  expect(await agent(physics, "PUT service/maintenance/_nomad-60?enable=true")).toBe("200");
  expect(await register(root, { Name: "physics-web" })).toMatch(/^400 .*outside/);
});

test("the server leaves out a misplaced service with its checks, and takes the node's others", async () => {
  const { state, registry, registrations, catalog } = await open();
  const checks = [{ probe: { kind: "none" } }] as const;
  await state.registerService({ name: "physics-db", address: "10.60.0.5", checks });
  expect(await catalog()).toEqual(["physics-db"]);
  await state.registerService({ name: "physics-db", address: "10.61.0.5", checks });
  await state.registerService({ name: "db", address: "10.60.0.6", checks });
  await state.registerService({ name: "web" });
  expect(await catalog()).toEqual(["web"]);
  expect(registry.checksOfNode("n1")).toEqual([]);
  expect(registrations.components()[0]?.summary).toContain("the servers refuse 2 services");
  for (const id of ["db", "physics-db"]) await state.deregisterService(id);
  await catalog();
  expect(registrations.components()).toEqual([]);
});

test("quotas count the whole fabric, and a refused request changes nothing", async () => {
  const { ask, call, register, root, physics, state, setQuotas, catalog } = await open();
  await setQuotas({ services: 2, publicAddresses: 0 });
  await ask(root, "PUT", "/v1/catalog/register", { Node: "outside", Address: "192.0.2.2" });
  const external = (ID: string, more: object = {}, Address = db.Address) =>
    call(physics, "PUT", "/v1/catalog/register", {
      Node: "outside",
      SkipNodeUpdate: true,
      ...more,
      Service: { Service: db.Name, ID, Address },
    });
  expect((await external("physics-1", {}, "10.61.0.5")).text).toContain("outside of the networks");
  const Check = { CheckID: "physics-up", ServiceID: "physics-1", Definition: { TCP: "192.0.2.1:22" } };
  expect((await external("physics-1", { Check })).text).toContain("outside of the networks");
  const Checks = Array.from({ length: 33 }, (_, n) => ({ CheckID: `physics-${n}`, ServiceID: "physics-1" }));
  expect((await external("physics-1", { Checks })).text).toContain("at most 32 checks");
  expect((await external("physics-1")).status).toBe(200);
  expect(await register(physics, { ...db, Check: ttl })).toBe("200");
  const before = state.snapshot();
  expect((await external("physics-2")).status).toBe(429);
  expect(await register(physics, { ...db, ID: "physics-2" })).toMatch(/^429 .*quota of 2 instances/);
  expect(await register(physics, { ...db, Meta: { "heddle-virtual-advertise": "true" } })).toMatch(
    /^429 .*public/,
  );
  expect(state.snapshot()).toEqual(before);
  await setQuotas({ services: 0 });
  expect(await register(physics, { ...db, Port: 81 })).toBe("200");
  expect(await catalog()).toEqual(["physics-db"]);
});

test("a service that waits for its quota enters the catalog with its checks", async () => {
  const { state, registry, setQuotas, catalog } = await open();
  await setQuotas({ services: 0 });
  await state.registerService({ name: db.Name, address: db.Address, checks: [{ probe: { kind: "none" } }] });
  expect(await catalog()).toEqual([]);
  await setQuotas({ services: 1 });
  expect(await catalog()).toEqual([db.Name]);
  expect(registry.checksOfService(db.Name)).toHaveLength(1);
});

test("a tenant gets a quarter of the node's services and checks", async () => {
  const { register, physics, genomics, state, registry } = await open({ servicesMax: 4, checksMax: 4 });
  state.shareAmong(
    () =>
      ({ name }) =>
        registry.tenancy.ofName(name),
  );
  expect(await register(physics, { ...db, Checks: [ttl, ttl] })).toMatch(/^429 .*share .* checksMax \(1\)/);
  expect(await register(physics, db)).toBe("200");
  expect(await register(physics, { ...db, ID: "physics-2" })).toMatch(/^429 .*share .* servicesMax \(1\)/);
  expect(await register(genomics, { Name: "genomics-db", Address: "10.61.0.5" })).toBe("200");
});

test("registrations end with their tenant, also if a new one has its name and its pool", async () => {
  const { register, root, physics, state, registry, store, catalog } = await open();
  await register(physics, db);
  await register(root, { Name: "web" });
  await followTenants(state, () => registry.tenancy, log);
  expect(state.services()).toHaveLength(2);
  const keys = ["ipam/networks/physics", "acl/tenants/physics"];
  const { revision } = await store.txn({ success: keys.map((key) => ({ op: "delete", key })) });
  await registry.applied(revision);
  // An agent that was down sends it before it has removed it.
  await state.registerService({ ...(state.service(db.Name) ?? expect.unreachable()), port: 81 });
  expect(await catalog()).toEqual(["web"]);
  await followTenants(state, () => twoTenants(), log);
  expect(state.services().map(({ name }) => name)).toEqual(["web"]);
});

test("a tenant gets a quarter of the service addresses", async () => {
  const { register, physics, registry, store } = await open();
  await registry.applied(
    (await store.txn({ success: [serviceRangesWrite([parseCidr("240.0.0.0/30")])] })).revision,
  );
  const virtual = { ...db, Meta: { "heddle-virtual": "true" } };
  expect(await register(physics, virtual)).toBe("200");
  expect(await register(physics, { ...virtual, ID: "physics-2" })).toBe("200");
  expect(await register(physics, { ...virtual, Name: "physics-web" })).toMatch(
    /^429 .*share of 1 service addresses/,
  );
});

const allocation = "9ee8ef1b-0000-4000-8000-000000000001";
const ofJob = `_nomad-task-${allocation}-group-g-cache-http`;
const atNode = { Name: "cache", ID: "c1", Address: "192.0.2.1", Port: 24_229 };

function published(ip: string, more: object = {}): PublishedPort {
  return { protocol: "tcp", hostPort: 24_229, ip: parseIp(ip), port: 80, ...more };
}

function allocationAt(ip: string): Endpoint {
  return { phase: "attached", request: { containerId: allocation }, addresses: [{ ip }] } as never;
}

test("a service at a tenant's published port is the tenant's, at the address of its container", async () => {
  const { agent, register, root, node, state, catalog } = await open();
  node.published = [published("10.60.0.5")];
  const Check = { HTTP: "http://192.0.2.1:24229/up?x=1", ...hourly };
  expect(await register(root, { ...atNode, Check })).toBe("200");
  const later = { Name: "later", ServiceID: "c1", TCP: "127.0.0.1:24229", ...hourly };
  expect(await agent(root, "PUT check/register", later)).toBe("200");
  expect(await catalog()).toEqual(["physics-cache"]);
  expect(state.service("c1")).toMatchObject({ address: "10.60.0.5", port: 80 });
  expect(state.check("service:c1")?.definition.probe).toMatchObject({ url: "http://10.60.0.5/up?x=1" });
  expect(state.check("later")?.definition.probe).toMatchObject({ host: "10.60.0.5", port: 80 });
  expect(JSON.parse((await agent(root, "GET service/c1")).slice(4))).toEqual(
    expect.objectContaining({ Service: "cache", Address: "192.0.2.1", Port: 24_229, Meta: {} }),
  );
  expect(await agent(root, "PUT check/register", { ...later, TCP: "127.0.0.1:8500" })).toMatch(/^400 /);
});

test.each([
  ["no address", { Address: "" }, {}, "physics-cache"],
  ["another machine's address", { Address: "192.0.2.99" }, {}, "cache"],
  ["another port", { Port: 24_230 }, {}, "cache"],
  ["a port that is published at another address", {}, { hostIp: "127.0.0.1" }, "cache"],
  ["a port of the operator's container", {}, { ip: "10.32.0.5" }, "cache"],
  ["a port of UDP", {}, { protocol: "udp" }, "cache"],
])("a service with %s gets its owner's name", async (_, service, port, name) => {
  const { register, root, node, catalog } = await open();
  node.published = [published("10.60.0.5", port)];
  await register(root, { ...atNode, ...service });
  expect(await catalog()).toEqual([name]);
});

test("a tenant's job in the host's network does not join the operator's service", async () => {
  const { ask, register, root, node, containers, catalog } = await open();
  const tokenFor = async (...names: string[]) =>
    (
      await ask(root, "PUT", "/v1/acl/token", {
        ServiceIdentities: names.map((ServiceName) => ({ ServiceName })),
      })
    ).SecretID;
  const service = { ...atNode, ID: ofJob };
  const fix = 'give its group a network block with mode = "cni/physics"';
  for (const [Name, Address] of [
    ["cache", atNode.Address],
    ["physics-cache", atNode.Address],
    ["genomics-cache", "10.61.0.5"],
  ] as const)
    expect(await register(await tokenFor(Name, `physics-${Name}`), { ...service, Name, Address })).toContain(
      fix,
    );
  expect(containers.problems()).toMatchObject([{ tenant: "physics", fix }]);
  node.nowMs += 90_000;
  expect(containers.problems()).toEqual([]);
  expect(await register(await tokenFor("cache"), service)).toBe("200");
  expect(await catalog()).toEqual(["cache"]);
});

test("a token with the name in two tenants registers a job in the tenant of its allocation", async () => {
  const { ask, register, root, node, catalog } = await open();
  node.endpoints = [allocationAt("10.61.0.5")];
  const ServiceIdentities = ["cache", "physics-cache", "genomics-cache"].map((ServiceName) => ({
    ServiceName,
  }));
  const { SecretID } = await ask(root, "PUT", "/v1/acl/token", { ServiceIdentities });
  expect(await register(SecretID, { Name: "cache", ID: ofJob, Address: "10.61.0.5" })).toBe("200");
  node.endpoints = [allocationAt("10.60.0.5")];
  expect(await catalog()).toEqual(["genomics-cache"]);
  expect(await register(SecretID, { Name: "cache", ID: `${ofJob}2`, Address: "10.60.0.5" })).toBe("200");
  expect(await catalog()).toEqual(["genomics-cache", "physics-cache"]);
});

test("a published port gives no other tenant a service, and tells it nothing", async () => {
  const { register, root, genomics, node, catalog } = await open();
  const foreign = { ...atNode, Name: "genomics-cache", ID: "genomics-c1" };
  const alone = await register(genomics, foreign);
  node.published = [published("10.60.0.5")];
  expect(await register(genomics, foreign)).toBe(alone);
  expect(await register(root, foreign)).toMatch(/^400 /);
  expect(
    await register(root, { ...atNode, Port: 0, Ports: [{ Name: "a", Port: 24_229, Default: true }] }),
  ).toMatch(/^400 /);
  expect(await catalog()).toEqual([]);
});

test("a service follows its port within its tenant, and never to the port's next owner", async () => {
  const { register, root, node, containers, state, catalog } = await open();
  node.published = [published("10.60.0.5")];
  await register(root, { ...atNode, Check: { TCP: "192.0.2.1:24229", ...hourly } });
  node.published = [published("10.60.0.6")];
  await containers.follow();
  expect(state.check("service:c1")?.definition.probe).toMatchObject({ host: "10.60.0.6", port: 80 });
  for (const ports of [[], [published("10.61.0.5")], [published("10.32.0.5")]]) {
    node.published = ports;
    await containers.follow();
    expect(await register(root, atNode)).toMatch(/^400 /);
    expect(state.service("c1")).toMatchObject({ name: "physics-cache", address: "10.60.0.6" });
  }
  expect(await catalog()).toEqual(["physics-cache"]);
});

test("every service of a tenant's allocation is the tenant's, or is refused where the team reads it", async () => {
  const { register, ask, root, node, containers, state, catalog } = await open();
  node.endpoints = [allocationAt("10.60.0.5")];
  const cache = { Name: "cache", ID: ofJob };
  for (const change of [{ Address: "203.0.113.9" }, { Address: "10.61.0.5" }, { Name: "genomics-cache" }])
    expect(await register(root, { ...cache, ...change })).toMatch(/^400 /);
  const identity = await ask(root, "PUT", "/v1/acl/token", { ServiceIdentities: [{ ServiceName: "cache" }] });
  expect(await register(identity.SecretID, cache)).toMatch(/^403 .*name the service "physics-cache"/);
  expect(containers.problems()).toMatchObject([
    { tenant: "physics", fix: 'name the service "physics-cache"' },
  ]);
  expect(await catalog()).toEqual([]);
  expect(await register(root, { ...cache, Port: 8080 })).toBe("200");
  expect(state.service(ofJob)).toMatchObject({ name: "physics-cache", address: "10.60.0.5", port: 8080 });
  expect(containers.problems()).toEqual([]);
});

test("a tenant cannot publish the port of the operator's service, and Nomad's earlier services leave it", async () => {
  const { register, root, node, containers, catalog } = await open();
  await register(root, { ...atNode, ID: ofJob });
  const holder = (network: string, containerId: string, more = {}) =>
    containers.reservedPorts({ network, containerId })(published("0.0.0.0", more));
  expect(holder("physics", "other")).toBe("a registered service");
  expect(holder("physics", "other", { hostIp: "127.0.0.1" })).toBeUndefined();
  expect(holder("default", "other")).toBeUndefined();
  expect(holder("physics", allocation)).toBeUndefined();
  node.endpoints = [allocationAt("10.60.0.5")];
  await containers.follow();
  expect(await catalog()).toEqual([]);
});

test("an earlier service of the operator at a tenant's port is a problem until it is registered again", async () => {
  const { register, root, node, containers, catalog } = await open();
  await register(root, atNode);
  node.published = [published("10.60.0.5")];
  expect(containers.components()).toMatchObject([{ summary: expect.stringContaining("tenant physics") }]);
  await register(root, atNode);
  expect([containers.components(), await catalog()]).toEqual([[], ["physics-cache"]]);
});

test("the routes of the catalog give a tenant's container to no other owner", async () => {
  const { call, root, writer } = await open();
  for (const record of tenantOpenings.records("n1", { api: undefined, ports: [published("10.60.0.5")] }))
    await writer.registerService(record);
  const answers = async (Service: object, Node = "n1") => {
    const named = { Service: "cache", ID: "c1", Port: 24_229, ...Service };
    const all = [
      await call(root, "PUT", "/v1/catalog/register", { Node, Address: "192.0.2.1", Service: named }),
      await call(root, "PUT", "/v1/txn", [{ Service: { Verb: "set", Node: "n1", Service: named } }]),
    ];
    return all.map(({ status }) => status);
  };
  expect(await answers({})).toEqual([400, 400]);
  expect(await answers({ Address: "192.0.2.1" }, "outside")).toEqual([400, 400]);
  expect(await answers({ Address: "10.60.0.5" })).toEqual([400, 400]);
  expect(await answers({ Port: 24_230 })).toEqual([200, 200]);
  expect(await answers({ Service: "physics-cache", Address: "10.60.0.5" })).toEqual([200, 200]);
});

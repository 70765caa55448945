/** Every kind of name, asked by the containers of two tenants. */
import { describe, expect, test } from "vitest";
import { type Ip, parseCidr, parseIp, reverseName } from "../../base/addr/index.ts";
import { Failback, NetworkReach } from "../../registry/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { instance, resolved, said, testResolvers } from "../../test/fixtures/resolver.ts";
import { tenancyOf } from "../../test/fixtures/tenancy.ts";
import { MesosNaming } from "../mesos/mesos-naming.ts";
import { SkyDnsNaming } from "../skydns/skydns-naming.ts";
import type { FederatedCatalog } from "./catalog-reader.ts";

const physics = parseIp("10.1.9.9");
const genomics = parseIp("10.2.9.9");
const node = parseIp("127.0.0.1");
const networks = ["physics", "genomics", "office"].map((name, at) => ({
  name,
  tenant: name,
  policy: "isolated" as const,
  pools: [parseCidr(`10.${at + 1}.0.0/16`)],
}));

function fabric(services: Record<string, string>) {
  const catalog = new MemoryCatalog();
  for (const [service, address] of Object.entries(services)) {
    const instances = [instance(1, { address })];
    catalog.setService(service, instances);
    catalog.setServiceAddresses(service, [parseIp(address)]);
    catalog.setQuery(service, { service, instances, ttlSeconds: 0, near: "" });
  }
  catalog.setKey("skydns/local/skydns/db", JSON.stringify({ host: "db.service.consul", port: 80 }));
  const reach = new NetworkReach(networks);
  const tenancy = tenancyOf(networks);
  const held = new Set<string>();
  const resolvers = testResolvers(catalog, {
    networks: { reach: () => reach, tenancy: () => tenancy, isHeld: (_, name) => held.has(name) },
    reversePools: () => networks.flatMap(({ pools }) => pools),
    namingSchemes: [new MesosNaming("mesos", () => []), new SkyDnsNaming("skydns.local")],
  });
  const ask = async (client: Ip, name: string, type = "A") => {
    const { answers, additionals } = await resolved(await resolvers.of(client), name, type, client);
    return said([...answers, ...additionals].filter(({ data }) => data.kind === "A" || data.kind === "PTR"));
  };
  return { catalog, ask, held, resolvers };
}

describe.each([
  ["db.service.consul", "A"],
  ["DB.service.dc1.consul", "A"],
  ["_db._tcp.service.consul", "SRV"],
  ["db.service.consul", "SRV"],
  ["db.virtual.consul", "A"],
  ["db.query.consul", "A"],
  ["db.marathon.mesos", "A"],
  ["db.skydns.local", "A"],
])("%s %s", (name, type) => {
  test("gives each tenant its own service, and otherwise the operator's", async () => {
    const { ask } = fabric({ "physics-db": "10.1.0.1", db: "192.0.2.1" });
    expect(await ask(physics, name, type)).toEqual(["10.1.0.1"]);
    for (const client of [genomics, node]) expect(await ask(client, name, type)).toEqual(["192.0.2.1"]);
  });

  test("does not give the operator's service while the tenant's is unhealthy, or its name is held", async () => {
    const { catalog, ask, held } = fabric({ db: "192.0.2.1" });
    catalog.setService("physics-db", [instance(1, { address: "10.1.0.1", status: "critical" })]);
    expect(await ask(physics, name, type)).toEqual([]);
    catalog.setService("physics-db", []);
    held.add("physics-db");
    expect(await ask(physics, name, type)).toEqual([]);
    expect(await ask(genomics, name, type)).toEqual(["192.0.2.1"]);
    held.clear();
    expect(await ask(physics, name, type)).toEqual(["192.0.2.1"]);
  });
});

test.each(["service.consul", "virtual.consul", "query.consul", "marathon.mesos"])(
  "a full name below %s exists only for its tenant and for the operator",
  async (domain) => {
    const { ask } = fabric({ "physics-db": "10.1.0.1" });
    for (const client of [physics, node])
      expect(await ask(client, `physics-db.${domain}`)).toEqual(["10.1.0.1"]);
    expect(await ask(genomics, `Physics-db.${domain}`)).toEqual([]);
  },
);

test("a query of the operator does not lead to another tenant's service", async () => {
  const { catalog, ask } = fabric({});
  catalog.setQuery("all", { service: "physics-db", instances: [instance(1)], ttlSeconds: 0, near: "" });
  expect(await ask(genomics, "all.query.consul")).toEqual([]);
});

test("a tenant's service without a service address does not lead to the operator's", async () => {
  const { catalog, ask } = fabric({ db: "192.0.2.1" });
  catalog.setService("physics-db", [instance(1)]);
  expect(await ask(physics, "db.virtual.consul")).toEqual([]);
});

test("containers and their reverse names exist only in the tenant's own networks", async () => {
  const { catalog, ask } = fabric({});
  for (const [at, { name }] of networks.entries()) {
    const ip = parseIp(`10.${at + 1}.0.1`);
    catalog.setContainer("web", name, [ip]);
    catalog.setReverse(ip, [{ kind: "container", name: `web.${name}`, datacenter: "dc1" }]);
    const found = async (client: Ip) => [
      ...(await ask(client, `web.${name}.docker.consul`)),
      ...(await ask(client, reverseName(ip), "PTR")),
    ];
    expect(await found(node)).toHaveLength(2);
    expect(await found(physics)).toHaveLength(name === "physics" ? 2 : 0);
  }
});

test("the machine of a tenant has a name only for that tenant and for the operator", async () => {
  const { catalog, ask } = fabric({});
  const addresses = [parseIp("192.0.2.7")];
  catalog.setNode("p1", { name: "p1", up: true, addresses, meta: {}, tenant: "physics" });
  for (const client of [physics, node]) expect(await ask(client, "p1.node.consul")).toEqual(addresses);
  expect(await ask(genomics, "p1.node.consul")).toEqual([]);
  expect(await ask(genomics, "slave.mesos")).toEqual([]);
});

test("no query or template leads from a held name to the operator's service", async () => {
  const { catalog, ask, held, resolvers } = fabric({ db: "192.0.2.1" });
  const found = { instances: [instance(1, { address: "192.0.2.1" })], ttlSeconds: 0, near: "" };
  catalog.setQuery("geo-db", { ...found, service: "db", askedService: "db" });
  catalog.setQuery("physics-db", { ...found, service: "db-spare", askedService: "physics-db" });
  catalog.setQuery("physics-main", { ...found, service: "physics-db", instances: [] });
  catalog.setQuery("main", { ...found, service: "postgres" });
  catalog.setQuery("shared-db", { ...found, service: "db" });
  const names = ["geo-db", "db", "physics-db", "main"].map((name) => `${name}.query.consul`);
  for (const name of names) {
    const { dependsOn } = await resolved(await resolvers.of(physics), name, "A", physics);
    expect(dependsOn).toEqual(expect.arrayContaining(["service/physics-db", "held/physics-db"]));
    expect(await ask(physics, name)).toEqual(["192.0.2.1"]);
  }
  held.add("physics-db");
  for (const name of names) expect(await ask(physics, name), name).toEqual([]);
  // The operator has given the service a second name.
  expect(await ask(physics, "shared-db.query.consul")).toEqual(["192.0.2.1"]);
});

test("a held name leads neither to a linked datacenter's service, nor along the operator's failover", async () => {
  const { catalog, ask, held } = fabric({ spare: "192.0.2.2" });
  const federation: FederatedCatalog = {
    names: () => ["dc2"],
    service: (name) => ({ found: name === "db" ? [instance(1, { address: "192.0.2.1" })] : [] }),
    node: () => ({ found: undefined }),
    lastPolicy: (name) => (name === "db" ? "spare@dc1" : undefined),
    failback: new Failback(new ManualClock(), () => undefined),
  };
  Object.defineProperty(catalog, "federation", { value: federation });
  const answers = async () => [
    ...(await ask(physics, "db.service.dc2.consul")),
    ...(await ask(physics, "db.service.consul")),
  ];
  expect(await answers()).toEqual(["192.0.2.1", "192.0.2.2"]);
  held.add("physics-db");
  expect(await answers()).toEqual([]);
});

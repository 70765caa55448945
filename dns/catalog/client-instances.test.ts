/** Every name that leads to instances, for a service that networks divide. */
import { describe, expect, onTestFinished, test } from "vitest";
import { type Ip, parseIp } from "../../base/addr/index.ts";
import { Failback } from "../../registry/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { dividedNetworks as reach } from "../../test/fixtures/divided-networks.ts";
import { instance, resolved, said, testResolver } from "../../test/fixtures/resolver.ts";
import { MesosNaming } from "../mesos/mesos-naming.ts";
import { SkyDnsNaming } from "../skydns/skydns-naming.ts";
import type { FederatedCatalog, ServiceInstance } from "./catalog-reader.ts";
import { DampedCatalog } from "./damped-catalog.ts";
import { dampingDefaults } from "./flap-damping.ts";

const physics = parseIp("10.1.9.9");
const genomics = parseIp("10.2.9.9");
const vault = parseIp("10.3.9.9");
const east = parseIp("10.4.9.9");
const inBoth = parseIp("10.1.9.8");
const node = parseIp("127.0.0.1");

const at = (address: string, more: Partial<ServiceInstance> = {}) =>
  instance(1, { id: address, address, ...more });

function fabric(instances: readonly ServiceInstance[], federation?: FederatedCatalog) {
  const catalog = Object.assign(new MemoryCatalog(), { federation });
  catalog.setService("db", instances);
  catalog.setQuery("db", { service: "db", instances, ttlSeconds: 0, near: "" });
  catalog.setKey("skydns/local/skydns/db", JSON.stringify({ host: "db.service.consul", port: 80 }));
  const networksOf = (ip: Ip) =>
    ip === inBoth ? ["physics", "genomics"] : [reach.networkOf(ip) ?? []].flat();
  const resolver = testResolver(catalog, {
    networks: { reach: () => reach },
    neighbours: { networksOf },
    namingSchemes: [new MesosNaming("mesos", () => []), new SkyDnsNaming("skydns.local")],
    subset: { instancesMax: 0, node: "n0", zone: "here" },
  });
  const ask = (client: Ip, name = "db.service.consul", type = "A") => resolved(resolver, name, type, client);
  const addresses = async (client: Ip, name?: string, type?: string) => {
    const { answers, additionals } = await ask(client, name, type);
    return said([...answers, ...additionals].filter(({ data }) => data.kind === "A")).toSorted();
  };
  return { catalog, ask, addresses };
}

describe.each([
  ["db.service.consul", "A"],
  ["db.service.dc1.consul", "A"],
  ["_db._tcp.service.consul", "SRV"],
  ["db.query.consul", "A"],
  ["db.marathon.mesos", "A"],
  ["_db._tcp.marathon.mesos", "SRV"],
  ["db.skydns.local", "A"],
  ["db.skydns.local", "SRV"],
])("%s %s", (name, type) => {
  test("gives a container the instances that it reaches, and is never cached", async () => {
    const { addresses, ask } = fabric([at("10.1.0.1"), at("10.2.0.1")]);
    expect(await addresses(physics, name, type)).toEqual(["10.1.0.1"]);
    expect(await addresses(genomics, name, type)).toEqual(["10.2.0.1"]);
    expect(await addresses(east, name, type)).toEqual([]);
    for (const client of [node, inBoth])
      expect(await addresses(client, name, type)).toEqual(["10.1.0.1", "10.2.0.1"]);
    for (const client of [physics, east, node]) expect((await ask(client, name, type)).dependsOn).toEqual([]);
  });

  test("gives a container of two networks at its address in the client's network", async () => {
    const { addresses } = fabric([at("10.1.0.1", { furtherAddresses: [parseIp("10.2.0.1")] })]);
    expect(await addresses(genomics, name, type)).toEqual(["10.2.0.1"]);
    for (const client of [physics, node, inBoth])
      expect(await addresses(client, name, type)).toEqual(["10.1.0.1"]);
  });

  test("stays in the cache for one network, and for open networks", async () => {
    for (const other of [
      ["10.1.0.1", "10.1.0.2"],
      ["10.4.0.1", "10.5.0.1"],
    ])
      expect((await fabric(other.map((ip) => at(ip))).ask(physics, name, type)).dependsOn).not.toEqual([]);
  });
});

test("an instance outside of the fabric is for every network but an internal one", async () => {
  const { addresses } = fabric([at("10.3.0.1"), at("192.0.2.1")]);
  expect(await addresses(vault)).toEqual(["10.3.0.1"]);
  expect(await addresses(physics)).toEqual(["192.0.2.1"]);
});

describe("the metadata of one network does not apply to another", () => {
  test.each([
    ["heddle-subset", "1", {}, 2],
    ["heddle-prefer", "zone", { zone: "here" }, 2],
    ["heddle-panic-threshold", "1", { status: "critical" }, 1],
  ] as const)("%s", async (key, value, more, unaffected) => {
    const own = [at("10.1.0.1", { meta: { [key]: value } }), at("10.1.0.2", more)];
    const { addresses } = fabric([...own, at("10.2.0.1"), at("10.2.0.2", more)]);
    expect(await addresses(physics)).toHaveLength(3 - unaffected);
    expect(await addresses(genomics)).toHaveLength(unaffected);
    expect((await addresses(node)).filter((ip) => ip.startsWith("10.2."))).toHaveLength(unaffected);
  });

  test("a node gets one subset of networks that agree", async () => {
    const meta = { "heddle-subset": "1" };
    expect(await fabric([at("10.1.0.1", { meta }), at("10.2.0.1", { meta })]).addresses(node)).toHaveLength(
      1,
    );
  });

  test("heddle-failover", async () => {
    const failback = new Failback(new ManualClock(), () => undefined);
    const federation = { names: () => [], failback } as unknown as FederatedCatalog;
    const failing = at("10.1.0.1", { status: "critical", meta: { "heddle-failover": "standby@dc1" } });
    const { addresses, catalog } = fabric([failing, at("10.2.0.1", { status: "critical" })], federation);
    catalog.setService("standby", [at("192.0.2.1")]);
    expect(await addresses(physics)).toEqual(["192.0.2.1"]);
    expect(await addresses(genomics)).toEqual([]);
  });

  test.each([
    ["1", false, "10.1.0.1"],
    ["0", true, "10.2.0.1"],
  ])("heddle-flap-damping: %s", async (value, enabled, damped) => {
    const inner = new MemoryCatalog();
    const catalog = new DampedCatalog(
      inner,
      new ManualClock(),
      { ...dampingDefaults, enabled },
      10,
      () => reach,
    );
    onTestFinished(() => catalog.close());
    for (let turn = 0; turn < 9; turn++) {
      const status = turn % 2 === 0 ? "passing" : "critical";
      inner.setService("db", [
        at("10.1.0.1", { status, meta: { "heddle-flap-damping": value } }),
        at("10.2.0.1", { status }),
      ]);
    }
    expect((await catalog.service("db", "dc1"))?.filter((each) => each.damped)).toMatchObject([
      { address: damped },
    ]);
  });
});

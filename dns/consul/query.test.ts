/** Names of prepared queries and of service addresses, and the order of answers by proximity. */
import { describe, expect, test } from "vitest";
import { type Cidr, parseCidr, parseIp } from "../../base/addr/index.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { instance, resolved, testResolver } from "../../test/fixtures/resolver.ts";
import { changeKey } from "../catalog/catalog-reader.ts";
import type { ClientLocation } from "../catalog/proximity.ts";
import { rcodes } from "../wire/numbers.ts";

function coordinate(seconds: number) {
  return { vector: [seconds, 0, 0, 0, 0, 0, 0, 0], error: 0, adjustment: 0, height: 0 };
}

function setUp(whereIs: (subnet: Cidr) => ClientLocation | undefined = () => undefined) {
  const catalog = new MemoryCatalog();
  const resolver = testResolver(catalog, {
    domains: ["consul", "heddle"],
    ttl: { nodeSeconds: 0, serviceSeconds: { web: 7 }, negativeSeconds: 0 },
    subset: { instancesMax: 0, node: "n2" },
    whereIs,
    random: Math.random,
  });
  const ask = (name: string, type: string, client?: string, subnet?: string) =>
    resolved(
      resolver,
      name,
      type,
      client ? parseIp(client) : undefined,
      subnet ? parseCidr(subnet) : undefined,
    );
  const order = async (name: string, client?: string, subnet?: string) =>
    (await ask(name, "A", client, subnet)).answers.map(({ data }) =>
      data.kind === "A" ? data.address : data.kind,
    );
  return { catalog, ask, order };
}

describe("a query's name", () => {
  test("returns the result of the query with its TTL, or else the service's", async () => {
    const { catalog, ask } = setUp();
    catalog.setQuery("geo.web", { service: "web", instances: [instance(1)], ttlSeconds: 30, near: "" });
    catalog.setQuery("plain", { service: "web", instances: [instance(1)], ttlSeconds: 0, near: "" });
    for (const [name, ttlSeconds] of [
      ["geo.web.query.consul", 30],
      ["Geo.Web.query.dc1.heddle", 30],
      ["plain.query.consul", 7],
    ] as const)
      expect(await ask(name, "A")).toMatchObject({
        rcode: rcodes.NOERROR,
        answers: [{ name, ttlSeconds, data: { kind: "A", address: "10.0.0.1" } }],
      });
    const srv = await ask("_plain._tcp.query.consul", "SRV");
    expect(srv.answers).toMatchObject([{ data: { kind: "SRV", port: 80, target: "n1.node.dc1.consul" } }]);
    expect(srv.additionals).toMatchObject([{ data: { address: "10.0.0.1" } }]);
    expect(srv.dependsOn).toEqual([changeKey({ kind: "query", name: "plain" })]);
  });

  test("does not exist without a query, without instances, or in another datacenter", async () => {
    const { catalog, ask } = setUp();
    catalog.setQuery("empty", { service: "web", instances: [], ttlSeconds: 0, near: "" });
    for (const name of ["none.query.consul", "empty.query.consul", "empty.query.dc2.consul"])
      expect(await ask(name, "A")).toMatchObject({
        rcode: rcodes.NXDOMAIN,
        authorities: [{ data: { kind: "SOA" } }],
      });
    expect(await ask("query.consul", "A")).toMatchObject({ rcode: rcodes.NOERROR, answers: [] });
  });

  test("returns a CNAME for an instance with a host name", async () => {
    const { catalog, ask } = setUp();
    const instances = [instance(1, { address: "www.example.com" })];
    catalog.setQuery("out", { service: "web", instances, ttlSeconds: 0, near: "" });
    expect(await ask("out.query.consul", "A")).toMatchObject({
      answers: [{ data: { kind: "CNAME", target: "www.example.com" } }],
      chase: "www.example.com",
    });
  });
});

test("the virtual name of a service is its own address, with the service's TTL; a service without one has no such name", async () => {
  const { catalog, ask } = setUp();
  const ip = "240.72.0.9";
  const dependsOn = [changeKey({ kind: "service-address", name: "web" })];
  expect(await ask("web.virtual.consul", "A")).toMatchObject({ rcode: rcodes.NXDOMAIN, dependsOn });
  catalog.setServiceAddresses("web", [parseIp(ip)]);
  for (const name of ["web.virtual.consul", "Web.Virtual.dc1.heddle"])
    expect(await ask(name, "A")).toMatchObject({
      rcode: rcodes.NOERROR,
      answers: [{ name, ttlSeconds: 7, data: { kind: "A", address: ip } }],
      dependsOn,
    });
  expect(await ask("web.virtual.consul", "AAAA")).toMatchObject({ rcode: rcodes.NOERROR, answers: [] });
});

test.each(["web.ingress.consul", "web.connect.consul"])(
  "%s does not exist, since there is no service mesh",
  async (name) => {
    const { catalog, ask } = setUp();
    catalog.setService("web", [instance(1)]);
    expect(await ask(name, "A")).toMatchObject({ rcode: rcodes.NXDOMAIN });
  },
);

describe("proximity", () => {
  const spread = [
    instance(1, { zone: "z1", coordinate: coordinate(0.3) }),
    instance(2, { zone: "z1", coordinate: coordinate(0.1) }),
    instance(3, { zone: "z2", coordinate: coordinate(0.05) }),
    instance(4, { zone: "z2" }),
    instance(5, { zone: "z1" }),
  ];

  test("_agent: this node first, then by distance, then instances without coordinates, those in the same zone first", async () => {
    const { catalog, ask, order } = setUp();
    const node = { name: "n2", up: true, addresses: [], meta: {}, zone: "z1", coordinate: coordinate(0) };
    catalog.setNode("n2", node);
    catalog.setQuery("q", { service: "web", instances: spread, ttlSeconds: 0, near: "_agent" });
    expect(await order("q.query.consul")).toEqual([2, 3, 1, 5, 4].map((n) => `10.0.0.${n}`));
    expect(await ask("q.query.consul", "A")).toMatchObject({ anyOrder: false, dependsOn: [] });
  });

  test("a node name: by distance from that node", async () => {
    const { catalog, order } = setUp();
    const answer = { service: "web", instances: spread.slice(0, 3), ttlSeconds: 0 };
    catalog.setQuery("q", { ...answer, near: "far", origin: coordinate(0.4) });
    expect(await order("q.query.consul")).toEqual(["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
  });

  test("_ip: the subnet that the resolver sends, otherwise the client", async () => {
    const { catalog, order } = setUp((subnet) =>
      subnet === "10.9.0.0/24" ? { node: "n3" } : subnet === "10.8.0.1/32" ? { node: "n1" } : undefined,
    );
    const instances = [1, 2, 3].map((n) => instance(n));
    catalog.setQuery("q", { service: "web", instances, ttlSeconds: 0, near: "_ip" });
    expect((await order("q.query.consul", "10.8.0.1"))[0]).toBe("10.0.0.1");
    expect((await order("q.query.consul", "10.8.0.1", "10.9.0.0/24"))[0]).toBe("10.0.0.3");
    expect(await order("q.query.consul", "10.7.0.1")).toHaveLength(3);
  });

  test("a service's instances in the subnet's zone come first, and the answer is only for that subnet", async () => {
    const { catalog, ask, order } = setUp((subnet) =>
      subnet === "10.9.0.0/24" ? { zone: "z2" } : undefined,
    );
    catalog.setService(
      "web",
      spread.map(({ coordinate: _none, ...rest }) => rest),
    );
    for (let turn = 0; turn < 20; turn++) {
      const found = await order("web.service.consul", "127.0.0.1", "10.9.0.0/24");
      expect(new Set(found.slice(0, 2))).toEqual(new Set(["10.0.0.3", "10.0.0.4"]));
      expect(found).toHaveLength(5);
    }
    const near = await ask("web.service.consul", "A", "127.0.0.1", "10.9.0.0/24");
    expect(near).toMatchObject({ tailored: true, anyOrder: false, dependsOn: [] });
    const other = await ask("web.service.consul", "A", "127.0.0.1", "10.1.0.0/24");
    expect(other).toMatchObject({ anyOrder: true, dependsOn: ["service/web"] });
    expect(other.tailored).toBeUndefined();
  });
});

/** Rules for the contents of answers. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Ip, parseIp } from "../../base/addr/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { instance, resolved, testResolvers } from "../../test/fixtures/resolver.ts";
import type { ServiceInstance } from "../catalog/catalog-reader.ts";
import type { HealthPolicy } from "../catalog/choose-instances.ts";
import type { DnsRecord } from "../wire/message.ts";
import { rcodes, typeNumber, typeNumbers } from "../wire/numbers.ts";
import type { ResolverOptions } from "./resolver.ts";

const address = (n: number): Ip => parseIp(`10.0.${n >> 8}.${n & 255}`);

function setUp(more: Partial<ResolverOptions> = {}) {
  const catalog = new MemoryCatalog();
  const resolvers = testResolvers(catalog, { domains: ["consul", "heddle"], random: Math.random, ...more });
  const resolver = resolvers.common;
  const ask = (name: string, type: string) => resolved(resolver, name, type);
  return { catalog, ask, resolver, resolvers };
}

const said = (records: readonly DnsRecord[]) =>
  records.map(({ data }) => {
    if (data.kind === "A" || data.kind === "AAAA") return data.address;
    if (data.kind === "SRV") return `${data.target} ${data.port} ${data.weight}`;
    return data.kind === "CNAME" || data.kind === "PTR" ? data.target : data.kind;
  });

test("the name of a service returns the addresses of its instances", async () => {
  const { catalog, ask } = setUp();
  catalog.setService("web", [instance(1), instance(2)]);
  expect(said((await ask("web.service.consul", "A")).answers)).toEqual(["10.0.0.1", "10.0.0.2"]);
});

describe("health", () => {
  const anyInstance = fc.record({
    status: fc.constantFrom("passing" as const, "warning" as const, "critical" as const),
    nodeUp: fc.boolean(),
    tags: fc.subarray(["v1", "V2"]),
  });
  const policy: fc.Arbitrary<HealthPolicy> = fc.record({
    onlyPassing: fc.boolean(),
    panicThreshold: fc.constant(0),
  });

  test("no answer of any type names an instance that is critical or on a node that is down", async () => {
    await fc.assert(
      fc.property(
        fc.array(anyInstance, { maxLength: 12 }),
        policy,
        fc.constantFrom("A", "SRV", "ANY"),
        fc.constantFrom("web.service.consul", "v1.web.service.heddle", "_web._v2.consul"),
        async (states, health, type, name) => {
          const { catalog, ask } = setUp({ health });
          catalog.setService(
            "web",
            states.map((state, i) => instance(i, state)),
          );
          const result = await ask(name, type);
          const tag = name.includes("v1") ? "v1" : name.includes("v2") ? "V2" : undefined;
          const expected = states.flatMap((state, i) => {
            const healthy = state.status === "passing" || (state.status === "warning" && !health.onlyPassing);
            return state.nodeUp && healthy && (tag === undefined || state.tags.includes(tag))
              ? [address(i)]
              : [];
          });
          const named = said(type === "SRV" ? result.additionals : result.answers);
          expect(named.toSorted()).toEqual(expected.toSorted());
          expect(result.rcode).toBe(expected.length === 0 ? rcodes.NXDOMAIN : rcodes.NOERROR);
        },
      ),
      { numRuns: 300 },
    );
  });

  test("the name of a node that is down does not exist", async () => {
    const { catalog, ask } = setUp();
    catalog.setNode("n1", { name: "n1", up: false, addresses: [address(1)], meta: {} });
    expect(await ask("n1.node.consul", "A")).toMatchObject({ rcode: rcodes.NXDOMAIN, answers: [] });
  });

  test("below the panic threshold, the answer names all instances that are not in maintenance", async () => {
    const { catalog, ask } = setUp({ health: { onlyPassing: false, panicThreshold: 0.5 } });
    const critical = { status: "critical" as const };
    catalog.setService("web", [
      instance(1, critical),
      instance(2, critical),
      instance(3),
      instance(4, { ...critical, nodeUp: false }),
      instance(5, { ...critical, maintenance: true }),
    ]);
    expect(said((await ask("web.service.consul", "A")).answers)).toEqual([
      address(1),
      address(2),
      address(3),
      address(4),
    ]);
  });
});

describe("the panic threshold", () => {
  const states = fc.array(
    fc.record({
      status: fc.constantFrom("passing" as const, "critical" as const),
      nodeUp: fc.boolean(),
      maintenance: fc.boolean(),
      damped: fc.boolean(),
    }),
    { minLength: 1, maxLength: 12 },
  );

  test("the answer names either the healthy instances or, if too few, all except those in maintenance", async () => {
    await fc.assert(
      fc.property(states, fc.constantFrom(0, 0.25, 0.5, 1), async (all, panicThreshold) => {
        const { catalog, ask } = setUp({ health: { onlyPassing: false, panicThreshold } });
        catalog.setService(
          "web",
          all.map((state, i) => instance(i, state)),
        );
        const where = (keep: (state: (typeof all)[number]) => boolean) =>
          all.flatMap((state, i) => (keep(state) ? [address(i)] : []));
        const healthy = where(
          (each) => each.nodeUp && !each.maintenance && !each.damped && each.status === "passing",
        );
        const expected =
          healthy.length < panicThreshold * all.length ? where((each) => !each.maintenance) : healthy;
        expect(said((await ask("web.service.consul", "A")).answers)).toEqual(expected);
      }),
    );
  });

  test("a service can set its own threshold; invalid values are ignored", async () => {
    const { catalog, ask } = setUp();
    const named = async (text: string) => {
      const meta = { "heddle-panic-threshold": text };
      catalog.setService("web", [instance(1, { meta }), instance(2, { meta, status: "critical" })]);
      return (await ask("web.service.consul", "A")).answers.length;
    };
    expect(await named("0.6")).toBe(2);
    for (const text of ["0.5", "0", "-1", "2", "a", ""]) expect([text, await named(text)]).toEqual([text, 1]);
  });
});

describe("a stable subset", () => {
  const many = (count: number, more: Partial<ServiceInstance> = {}) =>
    Array.from({ length: count }, (_, i) => instance(i, more));

  test("a client gets the same instances for every type, another client gets different ones, and neither answer is cached", async () => {
    const { catalog, resolver } = setUp({ subset: { instancesMax: 4, node: "n0" } });
    catalog.setService("web", many(40));
    const of = async (client: string, type: string) => {
      const question = { name: "web.service.consul", type: typeNumber(type) ?? 0, class: 1 };
      const found = await resolver.resolve(question, parseIp(client));
      expect(found?.dependsOn).toEqual([]);
      return said((type === "SRV" ? found?.additionals : found?.answers) ?? []);
    };
    const first = await of("10.9.0.1", "A");
    expect(first).toHaveLength(4);
    expect(await of("10.9.0.1", "A")).toEqual(first);
    expect(await of("10.9.0.1", "SRV")).toEqual(first);
    expect(await of("10.9.0.2", "A")).not.toEqual(first);
  });

  test("a service that prefers the zone names other zones only while this one has no healthy instance", async () => {
    const { catalog, ask } = setUp({ subset: { instancesMax: 0, node: "n0", zone: "east" } });
    const count = async (instances: ReturnType<typeof many>) => {
      catalog.setService("web", instances);
      return (await ask("web.service.consul", "A")).answers.length;
    };
    const zoned = (near: object, meta: Record<string, string> = { "heddle-prefer": "zone" }) =>
      many(5, { zone: "west" }).map((each, at) => (at < 2 ? { ...each, zone: "east", meta, ...near } : each));
    expect(await count(zoned({}))).toBe(2);
    expect(await count(zoned({}, {}))).toBe(5);
    expect(await count(zoned({ status: "critical" }))).toBe(3);
    expect(await count(zoned({ maintenance: true }))).toBe(3);
  });

  test("a set below the limit is returned whole and cached; a service can set its own limit", async () => {
    const { catalog, ask } = setUp({ subset: { instancesMax: 4, node: "n0" } });
    catalog.setService("web", many(4));
    expect(await ask("web.service.consul", "A")).toMatchObject({ dependsOn: ["service/web"] });
    catalog.setService("web", many(9, { meta: { "heddle-subset": "7" } }));
    expect((await ask("web.service.consul", "A")).answers).toHaveLength(7);
    catalog.setService("web", many(9, { meta: { "heddle-subset": "0" } }));
    expect((await ask("web.service.consul", "A")).answers).toHaveLength(9);
  });
});

describe("targets", () => {
  test("SRV names the node, the instance's own address or its host, and never a name that DNS cannot represent", async () => {
    const { catalog, ask } = setUp();
    catalog.setService("web", [
      instance(1, { weights: { passing: 7, warning: 3 } }),
      instance(2, { status: "warning", weights: { passing: 7, warning: 3 } }),
      instance(3, { address: "10.9.9.9" }),
      instance(4, { address: "db.example.com." }),
      instance(5, { node: "bad..node" }),
      instance(6, { address: `${"x".repeat(70)}.com` }),
    ]);
    const { answers, additionals } = await ask("web.service.consul", "SRV");
    expect(said(answers)).toEqual([
      "n1.node.dc1.consul 80 7",
      "n2.node.dc1.consul 80 3",
      "0a090909.addr.dc1.consul 80 1",
      "db.example.com 80 1",
      "0a000005.addr.dc1.consul 80 1",
    ]);
    expect(said(additionals)).toEqual([address(1), address(2), "10.9.9.9", address(5)]);
  });

  test.each([
    ["beside its address", { address: "10.9.0.1", lanAddresses: [parseIp("10.9.0.1"), parseIp("fd00::9")] }],
    [
      "in the place of its address",
      { address: "192.0.2.1", lanAddresses: [parseIp("10.9.0.1"), parseIp("fd00::9")] },
    ],
    [
      "in the place of a host name",
      { address: "web.example.com", lanAddresses: [parseIp("10.9.0.1"), parseIp("fd00::9")] },
    ],
    ["for the other family only", { address: "10.9.0.1", lanAddresses: [parseIp("fd00::9")] }],
  ])("an instance has one address per family, with tagged addresses %s", async (_what, more) => {
    const { catalog, ask } = setUp();
    catalog.setService("web", [instance(1, more)]);
    expect(said((await ask("web.service.consul", "A")).answers)).toEqual(["10.9.0.1"]);
    expect(said((await ask("web.service.consul", "AAAA")).answers)).toEqual(["fd00::9"]);
    const { answers, additionals } = await ask("web.service.consul", "SRV");
    expect(said(answers)).toEqual(["0a090001.addr.dc1.consul 80 1"]);
    expect(said(additionals)).toEqual(["10.9.0.1"]);
  });

  test("tagged addresses equal to the node's are answered with the node's name", async () => {
    const { catalog, ask } = setUp();
    catalog.setService("web", [instance(1, { lanAddresses: [address(1)] })]);
    expect(said((await ask("web.service.consul", "SRV")).answers)).toEqual(["n1.node.dc1.consul 80 1"]);
  });

  test("one address with many ports gives one A and many SRV records", async () => {
    const { catalog, ask } = setUp();
    catalog.setService(
      "web",
      [1, 2, 3].map((port) => instance(1, { port })),
    );
    expect((await ask("web.service.consul", "A")).answers).toHaveLength(1);
    expect((await ask("web.service.consul", "SRV")).answers).toHaveLength(3);
    expect((await ask("web.service.consul", "SRV")).additionals).toHaveLength(1);
  });

  test("a host name gives a CNAME, followed within our domains and without loops", async () => {
    const { catalog, ask } = setUp();
    catalog.setNode("n1", { name: "n1", up: true, addresses: [address(1)], meta: {} });
    catalog.setService("inner", [instance(1, { address: "n1.node.heddle" })]);
    catalog.setService("outer", [instance(1, { address: "db.example.com" })]);
    catalog.setService("ring", [instance(1, { address: "ring.service.consul" })]);
    expect(said((await ask("inner.service.consul", "A")).answers)).toEqual(["n1.node.heddle", address(1)]);
    expect(await ask("outer.service.consul", "A")).toMatchObject({ chase: "db.example.com" });
    expect((await ask("ring.service.consul", "A")).answers).toHaveLength(1);
  });
});

describe("negative answers and TTLs", () => {
  test("an existing name without the requested type gives NODATA, with SOA and the negative TTL", async () => {
    const { catalog, ask } = setUp({ ttl: { nodeSeconds: 0, serviceSeconds: {}, negativeSeconds: 9 } });
    catalog.setService("web", [instance(1)]);
    for (const type of ["AAAA", "MX", "TYPE65"]) {
      const { rcode, answers, authorities } = await ask("web.service.consul", type);
      expect({ rcode, answers }).toEqual({ rcode: rcodes.NOERROR, answers: [] });
      expect(authorities[0]).toMatchObject({
        name: "consul",
        ttlSeconds: 9,
        data: { kind: "SOA", minimumSeconds: 9 },
      });
    }
  });

  test("service TTL: exact name, then the longest prefix, then 0", async () => {
    const serviceSeconds = { web: 1, "we*": 2, "web-*": 3 };
    const { catalog, ask } = setUp({ ttl: { nodeSeconds: 0, serviceSeconds, negativeSeconds: 0 } });
    const seen: Record<string, number | undefined> = {};
    for (const name of ["web", "weather", "web-a", "db"]) {
      catalog.setService(name, [instance(1)]);
      seen[name] = (await ask(`${name}.service.consul`, "A")).answers[0]?.ttlSeconds;
    }
    expect(seen).toEqual({ web: 1, weather: 2, "web-a": 3, db: 0 });
  });

  test("ANY returns a subset of the records", async () => {
    const { catalog, ask } = setUp();
    catalog.setNode("n1", {
      name: "n1",
      up: true,
      addresses: [address(1), parseIp("fd00::1")],
      meta: { a: "b" },
    });
    expect(said((await ask("n1.node.consul", "ANY")).answers)).toEqual([address(1)]);
  });

  test("the SOA serial rises with changes, not with time", async () => {
    const clock = new ManualClock();
    const { resolvers, ask } = setUp({ clock });
    const serial = async () => {
      const data = (await ask("consul", "SOA")).answers[0]?.data;
      return data?.kind === "SOA" ? data.serial : 0;
    };
    const before = await serial();
    await clock.advance(5000);
    expect(await serial()).toBe(before);
    resolvers.noteChange();
    expect(await serial()).toBe(before + 5);
  });

  test("names outside our domains and pools are treated as foreign", async () => {
    const { resolver } = setUp();
    for (const name of ["example.com", "consul.example.com", "", "1.0.0.10.in-addr.arpa"]) {
      expect(await resolver.resolve({ name, type: typeNumbers.A, class: 1 })).toBeUndefined();
    }
  });
});

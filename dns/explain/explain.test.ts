/** Explanations match the answer and give its reason. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Ip, parseIp } from "../../base/addr/index.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { upstream } from "../../test/fixtures/forwarder.ts";
import { type DnsServerOptions, dnsServer, type ServiceInstance } from "../index.ts";
import { loadNamingSchemes } from "../known-naming-schemes.ts";
import { rcodes, typeNumber } from "../wire/numbers.ts";
import type { ExplainQuestion } from "./explanation.ts";

const address = (n: number): Ip => parseIp(`10.0.0.${n}`);
const instance = (n: number, more: Partial<ServiceInstance> = {}): ServiceInstance => ({
  node: `n${n}`,
  id: "web",
  nodeUp: true,
  nodeAddresses: [address(n)],
  port: 80,
  tags: [],
  status: "passing",
  ...more,
});

const namingSchemes = await loadNamingSchemes({ skydns: "skydns.local", mesos: "mesos" }, () => []);

function setUp(more: Partial<DnsServerOptions> = {}) {
  const catalog = new MemoryCatalog();
  const server = dnsServer({
    catalog,
    listen: [{ address: parseIp("127.0.0.1"), port: 0 }],
    namingSchemes,
    ...more,
  });
  const explain = (name: string, type = "A", asked: Partial<ExplainQuestion> = {}) =>
    server.explain({
      name,
      type: typeNumber(type) ?? 0,
      client: parseIp("127.0.0.1"),
      transport: "udp",
      ednsBytes: 1232,
      ...asked,
    });
  return { catalog, explain };
}

describe("instances", () => {
  test("one instance is in the answer, and the other is omitted because a check is critical", async () => {
    const { catalog, explain } = setUp();
    catalog.setService("web", [instance(1), instance(2, { status: "critical" })]);
    const { choices, reply } = await explain("web.service.consul");
    expect(reply.answers).toEqual(["web.service.consul. 0 IN A 10.0.0.1"]);
    expect(choices[0]?.instances.map(({ node, verdict }) => [node, verdict])).toEqual([
      ["n1", "named"],
      ["n2", "critical"],
    ]);
  });

  test("the instances reported as named are those in the answer, whatever their state is", async () => {
    const state = fc.record({
      status: fc.constantFrom("passing" as const, "warning" as const, "critical" as const),
      nodeUp: fc.boolean(),
      maintenance: fc.boolean(),
      damped: fc.boolean(),
      tags: fc.subarray(["v1"]),
    });
    await fc.assert(
      fc.property(
        fc.array(state, { maxLength: 10 }),
        fc.constantFrom(0, 0.5),
        fc.constantFrom(0, 2),
        fc.constantFrom("web.service.consul", "v1.web.service.consul", "web.marathon.mesos"),
        async (states, panicThreshold, instancesMax, name) => {
          const { catalog, explain } = setUp({ health: { panicThreshold }, subset: { instancesMax } });
          catalog.setService(
            "web",
            states.map((each, i) => instance(i, each)),
          );
          const { choices, reply } = await explain(name);
          const named = choices
            .flatMap(({ instances }) => instances)
            .filter(({ verdict }) => verdict === "named" || verdict === "panic");
          expect(reply.answers.toSorted()).toEqual(
            named.map((each) => `${name}. 0 IN A ${each.address}`).toSorted(),
          );
          expect(choices[0]?.instances).toHaveLength(states.length);
        },
      ),
      { numRuns: 200 },
    );
  });

  test("each omitted instance has a reason, with the checks that are not passing", async () => {
    const { catalog, explain } = setUp();
    const failing = [{ id: "http", name: "Web answers", status: "critical" as const }];
    catalog.setService("web", [
      instance(1, { status: "critical", failing }),
      instance(2, { nodeUp: false }),
      instance(3, { maintenance: true, status: "critical" }),
      instance(4, { damped: true }),
    ]);
    const { choices, reply, lookups } = await explain("web.service.consul");
    expect(choices[0]?.instances.map(({ node, verdict }) => [node, verdict])).toEqual([
      ["n1", "critical"],
      ["n2", "node-down"],
      ["n3", "maintenance"],
      ["n4", "damped"],
    ]);
    expect(choices[0]?.instances[0]?.failing).toEqual(failing);
    expect(reply).toMatchObject({ rcode: "NXDOMAIN", outcome: "nxdomain" });
    expect(reply.meaning).toContain(
      "no instance is available (1 critical, 1 node-down, 1 maintenance, 1 damped)",
    );
    expect(lookups).toMatchObject([{ source: "service/web", found: 4 }]);
  });
});

describe("negative replies", () => {
  test("a name that ACLs hide is not called unknown", async () => {
    const { catalog, explain } = setUp();
    Object.assign(catalog, { whyHidden: (source: string) => `the token may not read ${source}` });
    expect(await explain("db.service.consul")).toMatchObject({
      hidden: ["the token may not read service/db"],
      reply: { meaning: "ACLs hide this name, if it exists; the token may not read service/db" },
    });
  });

  test("distinguishes NXDOMAIN, NODATA, SERVFAIL and REFUSED in words", async () => {
    const { catalog, explain } = setUp();
    catalog.setService("web", [instance(1)]);
    expect((await explain("web.service.consul", "MX")).reply).toMatchObject({
      outcome: "nodata",
      meaning: "the name exists, but has no MX record (NODATA)",
    });
    expect((await explain("db.service.consul")).reply.meaning).toBe(
      "there is no such name: found no entries for service/db",
    );
    expect((await explain("a.b.c.d.consul")).reply.meaning).toContain(
      "the naming scheme has no name of this form",
    );
    expect(await explain("example.com")).toMatchObject({
      parsed: { dialect: "none" },
      path: { kind: "refused" },
      reply: { outcome: "refused" },
    });
    Object.assign(catalog, { service: () => Promise.reject(new Error("the server is away")) });
    const failed = await explain("web.service.consul");
    expect(failed).toMatchObject({ path: { kind: "failed" }, reply: { outcome: "servfail" } });
    expect(failed.reply.meaning).toContain("the server is away");
    expect(failed.lookups[0]?.found).toBeUndefined();
  });
});

describe("names", () => {
  test.each([
    ["v1.web.service.consul", { dialect: "consul", kind: "service", parts: { name: "web", tag: "v1" } }],
    [
      "1.web.skydns.local",
      { dialect: "skydns", kind: "subtree", parts: { path: "skydns/local/skydns/web/1" } },
    ],
    [
      "_web._tcp.prod.mesos",
      { dialect: "mesos", kind: "service", parts: { task: "web", framework: "prod" } },
    ],
    ["1.0.0.10.in-addr.arpa", { dialect: "reverse", kind: "address", parts: { ip: "10.0.0.1" } }],
    ["example.com", { dialect: "none", kind: "foreign" }],
  ])("%s is parsed", async (name, parsed) => {
    expect((await setUp().explain(name)).parsed).toMatchObject(parsed);
  });
});

describe("size", () => {
  test("reports the size limit for the client: with EDNS, without it, and over TCP", async () => {
    const { catalog, explain } = setUp();
    catalog.setService(
      "web",
      Array.from({ length: 100 }, (_, i) => instance(i)),
    );
    const sizes = async (asked: Partial<ExplainQuestion>) =>
      (await explain("web.service.consul", "A", asked)).size;
    expect(await sizes({ ednsBytes: 0 })).toMatchObject({ limitBytes: 512, truncated: true, answers: 100 });
    expect(await sizes({ ednsBytes: 4096 })).toMatchObject({ limitBytes: 1232, truncated: true });
    expect(await sizes({ ednsBytes: 800 })).toMatchObject({
      limitBytes: 800,
      limitReason: "the client's EDNS buffer size",
    });
    expect(await sizes({ transport: "tcp" })).toMatchObject({ truncated: false, answersSent: 100 });
    const small = await sizes({ ednsBytes: 0 });
    expect(small.answersSent).toBeLessThan(30);
    expect(small.wholeBytes).toBeGreaterThan(1232);
  });
});

test.each([
  ['{"host":"10.0.0.1","port":"http"}', "port must be a whole number from 0 to 65535"],
  ['{"address":"10.0.0.1"}', "host must be an address or a name"],
  ["10.0.0.1", "the value must be a JSON object"],
])("the invalid SkyDNS record %s is named", async (value, reason) => {
  const { catalog, explain } = setUp();
  catalog.setKey("skydns/local/skydns/web/1", value);
  const { reply } = await explain("web.skydns.local");
  expect(reply.meaning).toContain(`key skydns/local/skydns/web/1 is ignored: ${reason}`);
});

test.each([
  ["REFUSED", "the upstream server refused the query"],
  ["SERVFAIL", "the upstream server answered SERVFAIL"],
  ["NOTIMP", "the upstream server answered NOTIMP"],
] as const)("%s of the upstream server is attributed to that server", async (rcode, reason) => {
  const server = await upstream((query) => ({ ...query, response: true, rcode: rcodes[rcode] }));
  const { explain } = setUp({ forward: { servers: [server], allowed: () => true } });
  expect((await explain("example.com")).reply).toMatchObject({
    rcode,
    meaning: expect.stringContaining(reason),
  });
});

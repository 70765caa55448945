/** The reverse name of a container is its alone, and leads the client back to it. TXT tells where it runs. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Ip, parseCidr, parseIp, reverseName } from "../../base/addr/index.ts";
import { containerServiceName, NetworkReach } from "../../registry/index.ts";
import { MemoryCatalog } from "../../test/fakes/memory-catalog.ts";
import { instance, resolved, said, testResolvers } from "../../test/fixtures/resolver.ts";
import { tenancyOf } from "../../test/fixtures/tenancy.ts";
import type { ContainerDirectory } from "../catalog/container-directory.ts";
import { dnsServer } from "../server.ts";
import { classIn, rcodes, typeNumbers } from "../wire/numbers.ts";

interface Running {
  readonly name: string;
  readonly aliases?: readonly string[];
  readonly isLocal?: boolean;
  readonly isUp?: boolean;
  readonly project?: string | undefined;
}

const pool = parseCidr("10.1.0.0/16");
const ofDocker = parseIp("10.1.9.1");
const ofTenant = parseIp("10.2.9.1");
const machine = parseIp("192.0.2.2");
const nameless = parseIp("10.1.8.8");
const ipOf = (at: number) => parseIp(`10.1.0.${at + 1}`);
const idOf = (at: number) => `c0ffee00000${at}`;

function fabric(running: readonly Running[], { network = "shop", dockerName = "app" } = {}) {
  const all = running.map((each, at) => ({
    isUp: true,
    isLocal: false,
    ...each,
    id: idOf(at),
    ip: ipOf(at),
  }));
  const named = (name: string) =>
    all.filter((each) => [each.name, each.id, ...(each.aliases ?? [])].includes(name));
  const catalog = new MemoryCatalog();
  catalog.container = (name: string, _network: string, _datacenter: string, project?: string) => {
    const live = named(name).filter(({ isUp }) => isUp);
    const own = live.filter((each) => project !== undefined && each.project === project);
    return (own.length > 0 ? own : live).map(({ ip }) => ip);
  };
  for (const { ip, id, name } of all) {
    const both = containerServiceName(name, network).replace(/\.docker$/, "");
    catalog.setReverse(ip, [{ kind: "container", name: both, id, datacenter: "dc1" }]);
  }
  const containers: ContainerDirectory = {
    holders: async (name) => named(name).map((each) => ({ ...each, isOwnName: each.name === name })),
    hostOf: (ip) => ({ node: "h2", zone: "rack2", network: ip === machine ? undefined : network }),
    isInUse: async (ip) => ip === nameless,
    whileStarting: async () => [],
    localStarts: async () => undefined,
  };
  const physics = {
    name: "physics",
    tenant: "physics",
    policy: "isolated" as const,
    pools: [parseCidr("10.2.0.0/16")],
  };
  const reach = new NetworkReach([{ name: network, policy: "open", pools: [pool] }, physics]);
  const tenancy = tenancyOf([{ name: network, pools: [pool] }, physics]);
  const options = {
    containers,
    reversePools: () => [pool],
    networks: { reach: () => reach, tenancy: () => tenancy, onChange: () => () => undefined },
    neighbours: {
      networksOf: (client: Ip) => (client === ofDocker ? [network] : []),
      hasDottedName: (_network: string, name: string) => named(name).length > 0,
      dockerClientAt: (client: Ip) =>
        client === ofDocker ? { project: "a", networks: [{ name: network, dockerName }] } : undefined,
    },
  };
  const resolvers = testResolvers(catalog, options);
  const resolver = resolvers.common;
  const ask = async (ip: Ip, type: string, client?: Ip) =>
    resolved(await resolvers.of(client), reverseName(ip), type, client);
  const namesOf = async (ip: Ip, client?: Ip) => said((await ask(ip, "PTR", client)).answers);
  /** Docker's resolver answers first, with the containers of its own host. */
  const addressesOf = async (name: string, client?: Ip) => {
    const local = named(name.replace(`.${dockerName}`, "")).filter(({ isLocal }) => isLocal);
    if (client === ofDocker && local.length > 0) return local.map(({ ip }) => ip);
    return said((await resolved(resolver, name, "A", client)).answers);
  };
  const server = dnsServer({ ...options, catalog, listen: [{ address: parseIp("127.0.0.1"), port: 0 }] });
  const explain = (name: string, type: number, client: Ip) =>
    server.explain({ name, type, client, transport: "udp", ednsBytes: 1232 });
  return { all, catalog, containers, resolver, ask, namesOf, addressesOf, explain };
}

const replicas = [
  { name: "job-1", aliases: ["job"], isLocal: true },
  { name: "job-1", aliases: ["job"] },
];

test("replicas with one name get their short IDs, and a unique name stays", async () => {
  const { namesOf } = fabric([...replicas, { name: "under_score" }]);
  expect(await namesOf(ipOf(1), ofDocker)).toEqual([`${idOf(1)}.app`]);
  expect(await namesOf(ipOf(1))).toEqual([`${idOf(1)}.shop.docker.dc1.consul`]);
  expect(await namesOf(ipOf(2), ofDocker)).toEqual(["under_score.app"]);
});

test("a machine has the name of its node alone, whatever else is registered at its address", async () => {
  const { catalog, namesOf } = fabric([]);
  catalog.setReverse(machine, [
    { kind: "service", name: "vault", datacenter: "dc1" },
    { kind: "node", name: "external", datacenter: "dc1" },
    { kind: "node", name: "h2", datacenter: "dc1" },
  ]);
  expect(await namesOf(machine)).toEqual(["h2.node.dc1.consul"]);
});

test("a name stays if another container has it only as an alias, or is on a lost node", async () => {
  const { namesOf } = fabric([{ name: "db" }, { name: "x", aliases: ["db"] }, { name: "db", isUp: false }]);
  expect(await namesOf(ipOf(0), ofDocker)).toEqual(["db.app"]);
  expect(await namesOf(ipOf(2), ofDocker)).toEqual(["0a010003.addr.dc1.consul"]);
});

test("each client gets different names for all containers, and each name leads back", async () => {
  const name = fc.constantFrom("a", "b", "c");
  const container = fc
    .record({
      name,
      aliases: fc.uniqueArray(name, { maxLength: 2 }),
      isLocal: fc.boolean(),
      isUp: fc.boolean(),
      project: fc.constantFrom("a", "b", undefined),
    })
    .map((each) => ({ ...each, isUp: each.isUp || each.isLocal }));
  await fc.assert(
    fc.property(
      fc.array(container, { maxLength: 6 }),
      fc.constantFrom(ofDocker, undefined),
      async (all, client) => {
        const { namesOf, addressesOf } = fabric(all);
        const names = await Promise.all(all.map(async (_, at) => (await namesOf(ipOf(at), client)).join()));
        expect(new Set(names).size).toBe(all.length);
        for (const [at, each] of names.entries()) expect(await addressesOf(each, client)).toContain(ipOf(at));
      },
    ),
  );
});

test.each([
  ["shop", "big_data", `${idOf(1)}.shop`, `${idOf(1)}.shop.docker.dc1.consul`],
  ["big_data", "big_data", idOf(1), "0a010002.addr.dc1.consul"],
  ["v1.2", "v1.2", idOf(1), "0a010002.addr.dc1.consul"],
])(
  "a replica in the network %s, called %s by Docker, gets a valid host name",
  async (network, dockerName, inside, outside) => {
    const { namesOf } = fabric(replicas, { network, dockerName });
    expect([await namesOf(ipOf(1), ofDocker), await namesOf(ipOf(1))]).toEqual([[inside], [outside]]);
  },
);

test("a container's service follows its name, unless the service has other instances", async () => {
  const { catalog, ask, namesOf } = fabric([{ name: "db" }]);
  const services = ["alone", "many"].map((name) => ({ kind: "service" as const, name, datacenter: "dc1" }));
  catalog.setReverse(ipOf(0), [...services, ...catalog.reverse(ipOf(0))]);
  catalog.setService("alone", [instance(1, { address: ipOf(0) })]);
  catalog.setService("many", [instance(1, { address: ipOf(0) }), instance(2)]);
  expect(await namesOf(ipOf(0))).toEqual(["db.shop.docker.dc1.consul", "alone.service.dc1.consul"]);
  expect((await ask(ipOf(0), "PTR")).anyOrder).toBe(false);
});

test("a container without a name gets its address as one, which no cache keeps", async () => {
  const { ask } = fabric([]);
  const { answers, dependsOn } = await ask(nameless, "PTR");
  expect([said(answers), dependsOn]).toEqual([["0a010808.addr.dc1.consul"], []]);
});

test("TXT gives the node and the zone of a container, and nothing for an unused address", async () => {
  const { ask, resolver } = fabric(replicas);
  for (const ip of [ipOf(1), nameless])
    expect((await ask(ip, "TXT")).answers.map(({ data }) => data)).toEqual([
      { kind: "TXT", texts: ["node=h2"] },
      { kind: "TXT", texts: ["zone=rack2"] },
    ]);
  expect((await ask(ipOf(7), "TXT")).rcode).toBe(rcodes.NXDOMAIN);
  const question = { name: reverseName(ipOf(1)), type: typeNumbers.TXT, class: classIn };
  expect(await resolver.namesContainer(question, ofDocker)).toBe(true);
});

test("TXT of a machine's address needs the right to its node, not only to a service there", async () => {
  const { catalog, ask } = fabric([]);
  catalog.setReverse(machine, [{ kind: "service", name: "web", datacenter: "dc1" }]);
  expect((await ask(machine, "TXT")).answers).toEqual([]);
  catalog.setReverse(machine, [{ kind: "node", name: "h2", datacenter: "dc1" }]);
  expect((await ask(machine, "TXT")).answers).toHaveLength(2);
});

test("a tenant learns neither the name nor the place of an address in another network", async () => {
  const { ask } = fabric(replicas);
  for (const ip of [ipOf(1), nameless])
    for (const type of ["PTR", "TXT"]) expect((await ask(ip, type, ofTenant)).rcode).toBe(rcodes.NXDOMAIN);
});

test.each(["tasks.job", "TASKS.job.app", "tasks.job.shop"])(
  "%s gives the containers of all hosts",
  async (name) => {
    expect(await fabric(replicas).addressesOf(name, ofDocker)).toEqual([ipOf(0), ipOf(1)]);
  },
);

test("tasks.NAME hides neither a container called tasks nor an outside name", async () => {
  const { addressesOf, resolver } = fabric([{ name: "tasks" }, { name: "shop" }]);
  expect(await addressesOf("tasks.shop", ofDocker)).toEqual([ipOf(0)]);
  const outside = { name: "tasks.example.org", type: typeNumbers.A, class: classIn };
  expect(await resolver.resolve(outside, ofDocker)).toBeUndefined();
});

test("explain() knows tasks.NAME, and tells why a reverse name is an ID", async () => {
  const { explain } = fabric(replicas);
  expect((await explain("tasks.job", typeNumbers.A, ofDocker)).parsed).toMatchObject({
    kind: "tasks",
    parts: { name: "job" },
  });
  expect((await explain("tasks.job", typeNumbers.A, machine)).reply.meaning).toContain("--client");
  expect((await explain(reverseName(ipOf(1)), typeNumbers.PTR, ofDocker)).reply.meaning).toContain(
    '"job-1" is also that of another container',
  );
});

test.each(["driver", "driver.app", "tasks.driver", "driver.shop.docker.heddle", "driver.example.test"])(
  "%s is answered if a starting container gets that name",
  async (name) => {
    const { all, containers, explain } = fabric([{ name: "job-1" }]);
    containers.whileStarting = (_name, _networks, lookUp) => {
      for (const each of all) each.aliases = ["driver", "driver.example.test"];
      return lookUp();
    };
    expect((await explain(name, typeNumbers.A, ofDocker)).reply.answers).toEqual([
      `${name}. 0 IN A ${ipOf(0)}`,
    ]);
  },
);

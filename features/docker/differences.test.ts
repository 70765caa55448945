import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import { differenceRows, type Surroundings } from "./differences.ts";
import type { ContainerFacts } from "./registrar/facts.ts";

const containers = [
  { name: "web", labels: {}, attachments: [{ network: "shop", addresses: [], names: [] }] },
  { name: "bridged", labels: {}, attachments: [] },
] as unknown as ContainerFacts[];

const surroundings: Surroundings = {
  engine: { dockerVersion: "29.1.0" },
  spansHosts: () => true,
  published: () => [],
  elsewhere: () => [],
  hiddenAt: () => undefined,
  optionsOf: () => ({}),
  undiverted: () => [],
  hasPublicIpv6: () => false,
  isEngineDns: () => false,
  isUnnamed: () => false,
  interfacesOf: () => undefined,
};

test.each([
  ["27.5.1", false],
  ["28.0.0", true],
  ["28.5.2", true],
  ["29.0.4", true],
  ["29.1.0", false],
  ["", false],
])("differenceRows() names the mapped host names of Docker %j: %s", (dockerVersion, isAffected) => {
  const rows = differenceRows(containers, { ...surroundings, engine: { dockerVersion } });
  expect(rows.map(({ summary }) => summary)).toEqual(
    isAffected ? [expect.stringMatching(/: web; upgrade Docker to 29\.1 or later$/)] : [],
  );
});

test("differenceRows() makes a difference that loses names a problem, unless the container accepts it", () => {
  const rowsWith = (labels: ContainerFacts["labels"]) =>
    differenceRows(
      containers.map((each) => ({ ...each, id: each.name, labels })),
      { ...surroundings, undiverted: () => containers.map((each) => ({ ...each, id: each.name })) },
    );
  expect(rowsWith({ "heddle.accept": "host-gateway" })).toMatchObject([
    {
      state: "degraded",
      problems: [{ code: "docker-difference", summary: expect.stringMatching(/: web$/) }],
    },
  ]);
  expect(rowsWith({ "heddle.accept": "host-gateway, own-dns" })).toEqual([]);
});

test.each([
  [false, "ok"],
  [true, "degraded"],
])("differenceRows() judges a port without IPv6 by the host's public address: %s, %s", (isPublic, state) => {
  const ip = parseIp("10.50.0.2");
  const attachments = [{ network: "shop", addresses: [ip], names: [] }];
  const rows = differenceRows(
    containers.slice(0, 1).map((each) => ({ ...each, attachments })),
    {
      ...surroundings,
      published: () => [{ protocol: "tcp", hostPort: 80, ip, port: 80 }],
      hasPublicIpv6: () => isPublic,
    },
  );
  expect(rows).toMatchObject([{ state, summary: expect.stringContaining("IPv6 addresses: web;") }]);
});

test.each([
  [{}, "containers, run `heddle wait`, and create"],
  [{ "com.docker.swarm.service.name": "web" }, "(drain this node for Swarm's tasks), run `heddle wait`"],
])("the fix that adds IPv6 lets the agent see an empty network: %j", (labels, words) => {
  const ip = parseIp("10.50.0.2");
  const attachments = [{ network: "shop", addresses: [ip], names: [] }];
  const web = containers.slice(0, 1).map((each) => ({ ...each, labels, attachments }));
  const published = () => [{ protocol: "tcp", hostPort: 80, ip, port: 80 } as const];
  expect(differenceRows(web, { ...surroundings, published })[0]?.summary).toContain(words);
});

test.each<[string, Partial<Surroundings>, readonly string[], number]>([
  ["is a problem if its network spans hosts", {}, ["fd50::2"], 1],
  [
    "is a problem if Heddle is its name server",
    { spansHosts: () => false, isEngineDns: () => true },
    ["fd50::2"],
    1,
  ],
  ["misses nothing on one host with another name server", { spansHosts: () => false }, ["fd50::2"], 0],
  ["has names if a further network has IPv4", {}, ["fd50::2", "10.50.0.2"], 0],
])("a container in a network without IPv4 %s", (_, more, ips, count) => {
  const attachments = ips.map((ip) => ({ network: "shop", addresses: [parseIp(ip)], names: [] }));
  const web = containers.slice(0, 1).map((each) => ({ ...each, attachments }));
  const problems = differenceRows(web, { ...surroundings, ...more }).flatMap((row) => row.problems ?? []);
  expect(problems).toHaveLength(count);
});

test.each([
  [["lo", "eth0"], 1],
  [["lo", "front"], 0],
  [undefined, 0],
])("differenceRows() compares `interface_name` with the interfaces %j", (interfaces, count) => {
  const attachments = [{ network: "shop", addresses: [], names: [], ifname: "front" }];
  const web = containers.slice(0, 1).map((each) => ({ ...each, attachments }));
  expect(differenceRows(web, { ...surroundings, interfacesOf: () => interfaces })).toHaveLength(count);
});

test.each([
  ["physics_default", "genomics", "degraded"],
  ["physics_default", "default", "degraded"],
  ["shop_default", "shop", "ok"],
  ["my_shop_back", "shop-back", "ok"],
  ["shop_default", "docker-0123456789ab", "ok"],
])(
  "differenceRows() reports %s, which is in %s by its subnet alone, as %s",
  (dockerNetwork, network, state) => {
    const web = { ...containers[0], attachments: [{ network, dockerNetwork, addresses: [], names: [] }] };
    expect(differenceRows([web as ContainerFacts], { ...surroundings, isUnnamed: () => true })).toMatchObject(
      [{ state, summary: expect.stringContaining(`web in ${network}`) }],
    );
  },
);

test.each([
  ["192.0.2.99", [expect.stringMatching(/another address .*: web \(com.docker.network.host_ipv4\)/)]],
  ["", []],
])("differenceRows() reports host_ipv4=%j in a network of an earlier release", (value, expected) => {
  const optionsOf = () => ({ "com.docker.network.host_ipv4": value });
  const rows = differenceRows(containers, { ...surroundings, optionsOf });
  expect(rows.map(({ summary }) => summary)).toEqual(expected);
});

/** Public addresses for a client on the nodes' LAN and one behind a real BIRD router. The tests run in order, on one lab. */
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import type { FabricStatus, ProcessStatus } from "../../api/index.ts";
import type { PublicAddressShape } from "../../features/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { ready, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { addressOf, onLan, PublicLab, publicPort, routed, who } from "../lab/public-lab.ts";
import { difference, type TestCluster } from "../lab/test-cluster.ts";

let lab: PublicLab;
let cluster: TestCluster;
let h1: Host;
let h2: Host;

beforeAll(async () => {
  lab = await PublicLab.open();
  cluster = lab.cluster;
  [h1, h2] = [cluster.host("h1"), cluster.host("h2")];
  for (const node of ["h1", "h2", "h3"]) {
    await lab.register(node, "web", onLan);
    await lab.register(node, "api", routed, { "heddle-virtual-sticky": "true" });
  }
});
beforeEach(() => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(() => cluster?.dispose());

function eventually(what: string, assert: () => unknown): Promise<boolean> {
  return waitFor(what, async () => {
    await assert();
    return true;
  });
}

async function listed(): Promise<readonly PublicAddressShape[]> {
  return JSON.parse((await cluster.http(h1, "GET", "/v1/heddle/public-addresses")).body);
}

async function row(host: Host) {
  const { components } = JSON.parse(
    (await cluster.http(host, "GET", "/v1/heddle/status")).body,
  ) as ProcessStatus;
  return components.find(({ name }) => name === "public addresses");
}

/** Waits until both clients reach both services at this node, in both families, under their own addresses. */
async function servedBy(node: string): Promise<void> {
  const pairs = [
    ...onLan.map((ip) => [lab.neighbour, ip] as const),
    ...routed.map((ip) => [lab.remote, ip] as const),
  ];
  for (const [client, ip] of pairs)
    await eventually(`${node} to serve ${ip}`, async () =>
      expect(await lab.ask(client, ip)).toBe(`${node} ${addressOf(client, ip)}`),
    );
}

/** Makes the node the holder of both addresses of the LAN, with the other one as its standby. */
async function moveTo(node: "h1" | "h2"): Promise<void> {
  const other = node === "h1" ? "h2" : "h1";
  for (const service of ["web", "api"]) {
    await lab.setHealth(node, service, "pass");
    await lab.setHealth(other, service, "fail");
  }
  await servedBy(node);
  await eventually(`${other} to resign`, () =>
    expect(onLan.map((ip) => lab.holders(ip))).toEqual([[node], [node]]),
  );
  for (const service of ["web", "api"]) await lab.setHealth(other, service, "pass");
  await hasStandby(node);
}

/** An address expires only if its holder knows of a standby node. */
async function hasStandby(node: string): Promise<void> {
  for (const ip of onLan)
    await eventually(`${ip} to have a lifetime on ${node}`, () =>
      expect(cluster.host(node).run(["ip", "-o", "address", "show", "to", ip])).toMatch(/valid_lft \d+sec/),
    );
}

test("one node of the LAN and every node with a BGP router announce an address, and commands show them", async () => {
  await eventually("all announcements", async () => {
    const ways = (await listed()).map(({ address, announcers }) => [
      address,
      announcers.map(({ by }) => by).toSorted(),
    ]);
    expect(Object.fromEntries(ways)).toEqual({
      [onLan[0]]: ["arp", "bgp", "bgp"],
      [onLan[1]]: ["bgp", "bgp", "ndp"],
      [routed[0]]: ["bgp", "bgp"],
      [routed[1]]: ["bgp", "bgp"],
    });
    expect(await row(cluster.host("h3"))).toMatchObject({
      state: "ok",
      summary: expect.stringContaining("4 of 4"),
    });
  });
  await eventually("the commands to show them", () => {
    expect(h2.run(h2.heddle("service", "show", "web"))).toMatch(
      /public +10\.77\.1\.200, announced .*by ARP from h[12]/,
    );
    expect(h2.run(h2.heddle("service", "ls"))).toMatch(/api .* 198\.51\.100\.1,2001:db8:77::1 +bgp +api +h1/);
  });
});

test("outside clients reach a healthy instance under their own address, and a recovered node takes nothing back", async () => {
  await moveTo("h2");
  await moveTo("h1");
  expect(onLan.map((ip) => lab.holders(ip))).toEqual([["h1"], ["h1"]]);
});

test("containers and nodes reach a public address, also from another LAN", async () => {
  for (const node of ["h1", "h3"])
    for (const client of [cluster.host(node), lab.member(node).container])
      await Promise.all([...onLan, ...routed].map((ip) => lab.reaches(client, ip, "h1", "h2", "h3")));
});

test("a public address opens no port of the node", async () => {
  await ready(h1.start([...who, "serve", "host", "2222"]));
  await eventually("the node's own address to answer", async () =>
    expect(await lab.ask(lab.neighbour, h1.address, 2222)).toContain("host"),
  );
  for (const ip of [...onLan, ...routed]) expect(await lab.ask(lab.neighbour, ip, 2222)).toBe("");
});

test("a public address does not lead to an instance of the same name outside of the network that asks", async () => {
  const meta = { "heddle-virtual-ports": `${publicPort}` };
  await cluster.registered(h1, {
    Name: "web",
    ID: "other",
    Address: h1.address,
    Port: 2222,
    Weights: { Passing: 60, Warning: 1 },
    Meta: meta,
  });
  await allApplied(h1);
  for (const client of [lab.neighbour, lab.member("h3").container])
    for (const _ of [1, 2, 3]) expect(await lab.ask(client, onLan[0])).toMatch(/^h\d /);
  await cluster.http(h1, "PUT", "/v1/agent/service/deregister/other");
});

test("a policy sees the outside client", async () => {
  const from = [{ ipBlock: { cidr: `${lab.remote.address}/32` } }];
  cluster.fabric.applyPolicy("remote-only", { podSelector: {}, ingress: [{ from }] });
  await eventually("the refusal", async () => expect(await lab.ask(lab.neighbour, onLan[0])).toBe(""));
  await lab.reaches(lab.remote, onLan[0], "h1", "h2");
  cluster.fabric.ask(h1, "policy", "rm", "demo/remote-only");
  await lab.reaches(lab.neighbour, onLan[0], "h1");
});

test("an address moves when its agent is killed, unless no other node can serve it", async () => {
  const solo = "10.77.1.202";
  await lab.register("h1", "solo", [solo]);
  await lab.reaches(lab.neighbour, solo, "h1");
  await cluster.fabric.agent(h1).killHard();
  for (const ip of onLan) await lab.reaches(lab.neighbour, ip, "h2");
  lab.neighbour.run(["ip", "neighbour", "flush", "to", solo]);
  await lab.reaches(lab.neighbour, solo, "h1");

  await cluster.startAgent(h1);
  await hasStandby("h2");
  expect([...onLan, solo].map((ip) => lab.holders(ip))).toEqual([["h2"], ["h2"], ["h1"]]);
  await lab.setHealth("h1", "solo", "fail");
  await eventually("the new agent to withdraw it", () => expect(lab.holders(solo)).toEqual([]));
  await moveTo("h1");
});

test("the addresses move when the node with the only server fails, and the returning node yields", async () => {
  cluster.lab.cable(h1, false);
  await servedBy("h2");
  cluster.lab.cable(h1, true);
  await eventually("h1 to yield", () => expect(onLan.map((ip) => lab.holders(ip))).toEqual([["h2"], ["h2"]]));
  for (const ip of onLan) await lab.reaches(lab.neighbour, ip, "h2");
  await cluster.connected();
});

test("a holder gives up the addresses of a link without carrier, for which its second link would go on answering", async () => {
  const { router } = cluster.lab;
  cluster.lab.addUplink(h2, "eth1", 9);
  router.run(["ip", "link", "set", "p-h2-9", "master", "s1"]);
  cluster.lab.cable(h2, false);
  for (const ip of onLan) await lab.reaches(lab.neighbour, ip, "h1");
  expect(onLan.map((ip) => lab.holders(ip))).toEqual([["h1"], ["h1"]]);
  for (const link of ["p-h2-9", "s9"]) router.run(["ip", "link", "delete", link]);
  cluster.lab.cable(h2, true);
  await cluster.connected();
  await hasStandby("h1");
});

test("an address moves behind a switch that answers ARP from its cache", async () => {
  const { router } = cluster.lab;
  const [address] = onLan;
  const [{ address: mac }] = JSON.parse(h1.run(["ip", "-j", "link", "show", "eth0"])) as [
    { address: string },
  ];
  const proxy = (state: string) => {
    for (const port of ["p-h1", "p-h2"])
      router.run(["ip", "link", "set", "dev", port, "type", "bridge_slave", "proxy_arp_wifi", state]);
  };
  router.run(["ip", "neighbour", "replace", address, "lladdr", mac, "dev", "s1", "nud", "permanent"]);
  proxy("on");
  await lab.setHealth("h1", "web", "fail");
  await eventually("h2 to take the address", () => expect(lab.holders(address)).toEqual(["h2"]));
  proxy("off");
  router.run(["ip", "neighbour", "delete", address, "dev", "s1"]);
  await moveTo("h2");
});

test("status names an exhausted range, an address that another host uses, and a node that cannot announce", async () => {
  lab.neighbour.run(["ip", "address", "add", "10.77.1.201/32", "dev", "eth0"]);
  await lab.register("h3", "far", ["198.51.100.2"]);
  await lab.register("h2", "taken", ["10.77.1.201"]);
  await eventually("the obstacles", async () =>
    expect(
      Object.fromEntries((await listed()).map(({ address, problem }) => [address, problem])),
    ).toMatchObject({
      "198.51.100.2": expect.stringContaining("node h3 is not on its LAN and has no BGP router"),
      "10.77.1.201": expect.stringMatching(/node h2 sees \S+ use it on eth0/),
      "10.77.1.202": expect.stringContaining("no node has a healthy IPv4 instance"),
    }),
  );
  expect(lab.holders("10.77.1.201")).toEqual([]);
  await eventually("the status", async () => {
    const { problems } = askApi<FabricStatus>(h1, "status/fabric");
    expect(problems.map(({ subject }) => subject)).toContain("public addresses");
    expect(await row(h2)).toMatchObject({ state: "degraded" });
    const ofServer = h1.run([
      "curl",
      "-s",
      "127.0.0.1:8510/v1/heddle/status",
      "127.0.0.1:8510/v1/agent/metrics?format=prometheus",
    ]);
    expect(ofServer).toMatch(/service\/far is refused an address: the public range .* is exhausted/);
    expect(ofServer).toContain('heddle_public_addresses_free{family="6"} 0');
  });
});

test("the operator can end the holding time of an address, but not take one that is in use", () => {
  const release = (address: string) => h2.tryRun(h2.heddle("service", "release-address", address));
  expect(release("198.51.100.1").stderr).toContain("uses it");
  expect(release("198.51.100.99")).toMatchObject({ status: 0, stdout: expect.stringContaining("released") });
});

test("a server refuses a range with the broadcast address of its LAN", async () => {
  const own = ["--data-dir", `${h2.dataDir}-server`, "--http", "127.0.0.1:8520", "--grpc", "127.0.0.1:8522"];
  const { stderr } = await h2.runAsync(
    h2.heddle("server", ...own, "--public-range", "10.77.1.250-10.77.1.255"),
  );
  expect(stderr).toContain("includes the broadcast address of 10.77.1.0/24");
});

test("a purge leaves the holder as it was", async () => {
  const { status, stderr } = await h2.runAsync(
    h2.heddle("down", "--purge", "--yes", "--data-dir", h2.dataDir),
  );
  expect(status, stderr).toBe(0);
  expect(difference(cluster.before.get(h2) ?? [], h2.snapshot())).toEqual([]);
  await servedBy("h1");
});

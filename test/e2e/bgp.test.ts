/**
 * BGP with a top-of-rack router: it learns the blocks of an advertised network, so clients behind it reach
 * the containers, also while the agent and BIRD are killed. Nodes of a `bgp` network reach each other by its
 * routes, or by those of a mesh.
 *
 * The session of h1 has a password, that of h2 has BFD.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { BgpSession } from "../../bgp/index.ts";
import type { BgpPeerShape } from "../../features/index.ts";
import { BgpRouter } from "../lab/bgp-router.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { plainOrTunnelledIcmp, Sniffer } from "../lab/sniffer.ts";
import { difference, TestCluster } from "../lab/test-cluster.ts";

interface Member {
  readonly container: Container;
  readonly ips: readonly string[];
  readonly detach: () => Promise<void>;
}

const routerAddress = "10.77.1.1";
const password = "a b;{}'";

let cluster: TestCluster;
let router: BgpRouter;
let h1: Host;
let h2: Host;
let client: Host;
let first: Member;
let second: Member;
let near: Member;
let far: Member;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1 } });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  client = cluster.lab.addOutsider("client", "10.99.0.0/24");
  cluster.lab.router.run(["ip", "address", "add", "fd99::1/64", "dev", "p-client", "nodad"]);
  client.run(["ip", "address", "add", "fd99::2/64", "dev", "eth0", "nodad"]);
  client.run(["ip", "-6", "route", "add", "default", "via", "fd99::1"]);
  // Another port of the switch: the router must not notice lost links by its own carrier.
  cluster.lab.router.run(["ip", "link", "add", "spare", "type", "veth", "peer", "name", "spare-end"]);
  cluster.lab.router.run(["ip", "link", "set", "spare-end", "up"]);
  cluster.lab.router.run(["ip", "link", "set", "spare", "master", "s1", "up"]);
  const session = ({ name, address }: Host, options: string) =>
    `protocol bgp ${name} {
      local as 65000; neighbor ${address} as 64512; hold time 6; ${options}
      connect delay time 1; connect retry time 1; error wait time 1, 1;
      ipv4 { import all; export all; }; ipv6 { import all; export all; };
    }`;
  router = await BgpRouter.start(cluster.lab.router, {
    as: 65_000,
    statements: [
      'protocol bfd { interface "*" { interval 300 ms; multiplier 3; }; }',
      session(h1, `password "${password}";`),
      session(h2, "bfd on;"),
    ],
  });
  const pools = ["10.95.0.0/16", "fd95::/64"];
  cluster.fabric.ask(h1, "network", "create", "shop", "--pool", ...pools, "--advertise");
  cluster.fabric.ask(h1, "network", "create", "flat", "--pool", "10.96.0.0/16", "--backend", "bgp");
  first = await attach(h1, "shop");
  second = await attach(h2, "shop");
  near = await attach(h1, "flat");
  far = await attach(h2, "flat");
});
afterAll(async () => {
  // BIRD survives the agents, so it must be stopped on purpose.
  for (const host of cluster?.hosts ?? []) await purge(host);
  await cluster?.dispose();
});

async function attach(host: Host, network: string): Promise<Member> {
  const [plugin] = cluster.cni(host).list.plugins;
  const container = cluster.container(host);
  const runtime = cluster.cniWith(host, { ...plugin, type: "heddle", network });
  const { ips = [] } = await runtime.add(container.attachment);
  return {
    container,
    ips: ips.map(({ address }) => address.split("/")[0] ?? ""),
    detach: () => runtime.del(container.attachment),
  };
}

function ipOf({ ips }: Member): string {
  return ips[0] ?? "";
}

function sessions(host: Host): readonly BgpSession[] {
  return (cluster.fabric.ask(host, "bgp", "status") as { sessions: readonly BgpSession[] }).sessions;
}

async function reaches(from: Host | Container, ip: string): Promise<void> {
  await waitFor(`a ping to ${ip}`, async () => {
    const { status } = await from.runAsync(["ping", "-c1", "-W1", ip]);
    return status === 0 || undefined;
  });
}

/** The router's routes to blocks of the node. */
function routesTo({ address }: Host): string {
  return cluster.lab.router.run(["ip", "route", "show", "proto", "bird", "via", address]);
}

function learned(host: Host): string {
  return host.run(["ip", "route", "show", "proto", "bird"]);
}

function pidOfBird(host: Host): number {
  return Number(readFileSync(join(host.runDir, "bird.pid"), "utf8"));
}

async function purge(host: Host): Promise<void> {
  await host.runAsync(host.heddle("down", "--purge", "--yes", "--data-dir", host.dataDir));
}

/** Pings a hundred times a second until `work` is done, and returns the numbers of the lost packets. */
async function lostDuring(ip: string, work: () => Promise<void>): Promise<readonly number[]> {
  const ping = client.start(["ping", "-i", "0.01", ip]);
  const answered = () => [...ping.stdout.matchAll(/icmp_seq=(\d+) ttl/g)].map(([, number]) => Number(number));
  await waitFor("the first answer", () => answered().length > 0 || undefined);
  await work();
  const before = answered().length;
  await waitFor("more answers", () => answered().length > before + 50 || undefined);
  await ping.killHard();
  const received = new Set(answered());
  return Array.from({ length: Math.max(...received) }, (_, i) => i + 1).filter((each) => !received.has(each));
}

/** Makes the router a peer of both nodes, and returns the peer of h1. */
function addPeers(): BgpPeerShape {
  const file = join(h1.dataDir, "password");
  writeFileSync(file, password);
  const add = (name: string, ...options: readonly string[]) =>
    cluster.fabric.ask(
      h1,
      "bgp",
      "peer",
      "add",
      name,
      "--address",
      routerAddress,
      "--as",
      "65000",
      ...options,
    );
  const peer = add("tor1", "--node", "h1", "--password-file", file) as BgpPeerShape;
  add("tor2", "--node", "h2", "--bfd");
  return peer;
}

describe("a top-of-rack router", () => {
  test("learns the blocks of an advertised network, so a client behind it reaches the containers", async () => {
    expect(client.tryRun(["ping", "-c1", "-W1", ipOf(first)]).status).not.toBe(0);
    const intruder = h2.start([
      process.execPath,
      "-e",
      "require('net').createServer().listen(179, '0.0.0.0')",
    ]);
    await waitFor("the listener", () => h2.run(["ss", "-ltn"]).includes(":179"));
    const peer = addPeers();
    expect(peer).toEqual({
      name: "tor1",
      address: routerAddress,
      as: 65_000,
      localAs: 64_512,
      nodes: ["h1"],
      hasPassword: true,
    });
    const doctor = () => h2.tryRun(h2.heddle("doctor", "--data-dir", h2.dataDir)).stdout;
    await waitFor("doctor to name the program", () => /\(process \d+\) has port 179/.test(doctor()));
    await intruder.killHard();
    for (const ip of [...first.ips, ...second.ips]) await reaches(client, ip);
  });

  test("does not learn networks that are not advertised", async () => {
    await cluster.attach(h1);
    expect(routesTo(h1)).toContain("10.95.");
    expect(routesTo(h1)).not.toContain("10.90.");
  });

  test("is in `heddle status` and `heddle bgp status` with its counts", () => {
    const [session] = sessions(h1);
    expect(session).toMatchObject({ peer: "tor1", address: routerAddress, as: 65_000, state: "Established" });
    expect(session?.families.map(({ family, announced }) => [family, announced > 0])).toEqual([
      [4, true],
      [6, true],
    ]);
    expect(Math.abs(Date.now() - (session?.sinceMs ?? 0))).toBeLessThan(600_000);
    expect(h1.run(h1.heddle("status"))).toMatch(/^bgp +ok +1 of 1 sessions established/m);
  });
});

test("`heddle doctor` does not take the node's own BIRD for another program on port 179", () => {
  expect(h1.tryRun(h1.heddle("doctor", "--data-dir", h1.dataDir)).stdout).not.toContain("port 179");
});

describe("no packet is lost", () => {
  test("while the agent is killed and started again", async () => {
    const pid = pidOfBird(h1);
    const lost = await lostDuring(ipOf(first), async () => {
      await cluster.fabric.agent(h1).killHard();
      await cluster.startAgent(h1);
      expect(sessions(h1)).toMatchObject([{ isEstablished: true }]);
    });
    expect(lost).toEqual([]);
    expect(pidOfBird(h1)).toBe(pid);
  });

  test("while BIRD is killed, which the agent starts again", async () => {
    const pid = pidOfBird(h1);
    const lost = await lostDuring(ipOf(first), async () => {
      process.kill(pid, "SIGKILL");
      await waitFor("another BIRD with a session", () => {
        const [session] = pidOfBird(h1) === pid ? [] : sessions(h1);
        return session?.isEstablished || undefined;
      });
    });
    expect(lost).toEqual([]);
  });
});

async function crosses(): Promise<void> {
  await reaches(near.container, ipOf(far));
  expect(h1.run(["ip", "route", "get", ipOf(far)])).toContain(`via ${h2.address} dev eth0`);
}

describe("a network with backend `bgp`", () => {
  test("crosses between nodes by the routes of BGP, without encapsulation", async () => {
    await crosses();
    expect(learned(h1)).toContain("metric 5000");
    const sniffer = await Sniffer.start(h2.netns, "eth0", plainOrTunnelledIcmp);
    await reaches(near.container, ipOf(far));
    expect(await sniffer.seen("echo request")).toContain(`${ipOf(near)} > ${ipOf(far)}`);
    expect(sniffer.lines.filter((line) => line.includes("VXLAN"))).toEqual([]);
    await sniffer.stop();
  });
});

describe("the blocks of a node are withdrawn", () => {
  test("when its link is lost: after a second with BFD, else when the hold time ends", async () => {
    for (const host of [h1, h2]) cluster.lab.cable(host, false);
    await waitFor("the router to miss h2", () => routesTo(h2) === "" || undefined);
    expect(routesTo(h1)).toContain("10.95.");
    await waitFor("the router to miss h1", () => routesTo(h1) === "" || undefined);
    for (const host of [h1, h2]) cluster.lab.cable(host, true);
    for (const member of [first, second]) await reaches(client, ipOf(member));
  });

  test("when it is in maintenance and their last container has gone", async () => {
    const maintenance = (isOn: boolean) => cluster.http(h2, "PUT", `/v1/agent/maintenance?enable=${isOn}`);
    expect(await maintenance(true)).toMatchObject({ status: 200 });
    await reaches(client, ipOf(second));
    await second.detach();
    await waitFor("the router to forget the block", () => !routesTo(h2).includes("10.95.") || undefined);
    expect(routesTo(h2)).toContain("10.96.");
    expect(h2.run(h2.heddle("bgp", "status"))).toMatch(
      /^withdrawn: .*10\.95\..*, because the node is in maintenance$/m,
    );
    await maintenance(false);
    await waitFor("the router to learn it again", () => routesTo(h2).includes("10.95.") || undefined);
  });

  test("when its last peer is removed, which ends BIRD", async () => {
    for (const name of ["tor1", "tor2"]) cluster.fabric.ask(h1, "bgp", "peer", "rm", name);
    for (const host of [h1, h2]) {
      await waitFor("BIRD to end", () => !existsSync(join(host.runDir, "bird.pid")) || undefined);
      await waitFor("learned routes to go", () => learned(host) === "" || undefined);
      await waitFor("the router to forget the node", () => routesTo(host) === "" || undefined);
    }
    expect(h1.run(h1.heddle("bgp", "status"))).toContain("no BGP peer");
    await router.stop();
  });
});

describe("a mesh", () => {
  test("makes each node a peer of the others, without a router", async () => {
    cluster.fabric.ask(h1, "bgp", "peer", "add", "mesh", "--mesh");
    await crosses();
    expect(sessions(h2)).toMatchObject([{ peer: "mesh h1", as: 64_512, isEstablished: true }]);
  });

  test("leaves no trace on a node from which Heddle is removed", async () => {
    for (const { container } of [second, far]) await container.dispose();
    await purge(h2);
    expect(difference(cluster.before.get(h2) ?? [], h2.snapshot())).toEqual([]);
    await waitFor("h1 to forget the node's blocks", () => learned(h1) === "" || undefined);
  });
});

/** Conntrack misses the packets that the fast path forwards. It must still forget ended connections, and keep live ones. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { countUncached, type TrackedConnection, tcpFlows, trackedConnections } from "../lab/fast-path.ts";
import type { Host } from "../lab/host.ts";
import { Sniffer } from "../lab/sniffer.ts";
import { assertSurvivesStrayResets } from "../lab/stray-resets.ts";
import { addressesOf, type Member, TestCluster } from "../lab/test-cluster.ts";

const flags = ["--no-docker", "--fast-path"];
const ports = { reset: 9000, idle: 9001, halfClosed: 9002, leftOut: 9003, watched: 9004 } as const;
/** Closed entries stay visible on a slow machine. */
const closedSeconds = 600;

let cluster: TestCluster;
let client: Member;
let server: Member;
let serviceAddress: string;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 }, agent: () => flags });
  client = await cluster.attach(cluster.host("h1"));
  server = await cluster.attach(cluster.host("h2"));
  for (const port of Object.values(ports)) {
    const program = server.container.start([...tcpFlows, "serve", `${port}`]);
    await waitFor("the server", () => program.stdout !== "");
  }
  const service = { Name: "db", Address: server.ipv4, Port: ports.idle, Meta: { "heddle-virtual": "true" } };
  await cluster.registered(server.host, service);
  serviceAddress = await cluster.serviceAddress(client.host, "db");
  expect(client.host.run(["nft", "list table inet heddle_services"])).toContain(server.ipv4);
  for (const address of addressesOf(server.result))
    await waitFor("a ping", () => client.container.run(["ping", "-c1", "-W1", address]));
  for (const host of cluster.hosts)
    host.run(["sysctl", "-qw", `net.netfilter.nf_conntrack_tcp_timeout_close=${closedSeconds}`]);
});
afterAll(() => cluster?.dispose());

const tracked = (port: number) => cluster.hosts.flatMap((host) => trackedConnections(host, port));

const chatter = [process.execPath, new URL("../lab/tcp-chatter.ts", import.meta.url).pathname];
const count = 60;
const waitMs = 60_000;

/** Waits until each entry of both hosts has had this fate. A retransmission makes its entry last again for a moment. */
async function expectAll(port: number, fate: string): Promise<void> {
  const fateOf = ({ state, timeoutSeconds }: TrackedConnection) => {
    if (state === "ESTABLISHED") return timeoutSeconds > 300 ? "days" : "minutes";
    return timeoutSeconds > closedSeconds ? `${state} for days` : state;
  };
  const seen = new Set<string>();
  const others = () => {
    if (fate !== "minutes") seen.clear();
    const entries = cluster.hosts.flatMap((host) =>
      trackedConnections(host, port).map(
        (entry) => [`${host.name} ${entry.clientPort}`, fateOf(entry)] as const,
      ),
    );
    for (const [name] of entries.filter(([, actual]) => actual === fate)) seen.add(name);
    return { count: entries.length, others: entries.filter(([name]) => !seen.has(name)) };
  };
  await expect.poll(others, { timeout: waitMs, interval: 300 }).toEqual({ count: 2 * count, others: [] });
}

/** Returns a function that removes the rule again. */
function filter({ container }: Member, hook: string, rule: string): () => void {
  container.run([
    "nft",
    `table inet trouble { chain lose { type filter hook ${hook} priority 0; ${rule}; }; }`,
  ]);
  const remove = () => void container.run(["nft", "flush ruleset"]);
  onTestFinished(remove);
  return remove;
}

/** Resolves when the connections have sent all, over a way that loses some packets. */
async function chatted(port: number, address: string) {
  const serving = server.container.start([...chatter, "serve", `${port}`]);
  await waitFor("the server", () => serving.stdout !== "");
  const restores = [client, server].map((end) =>
    filter(end, "input", "tcp flags & syn == 0 numgen random mod 200 0 drop"),
  );
  const calling = client.container.start([...chatter, "call", address, `${port}`, `${port}`, `${count}`]);
  await waitFor(
    "the end of all data",
    () => calling.stdout !== "" && serving.stdout.endsWith("!".repeat(count)),
  );
  for (const restore of restores) restore();
  return { serving, calling };
}

/** Lets each side vanish and return while the other one sends. */
async function expectFollowsPeers(port: number, { serving, calling }: Awaited<ReturnType<typeof chatted>>) {
  await expectAll(port, "days");
  for (const [gone, sender] of [
    [client, serving],
    [server, calling],
  ] as const) {
    // Keepalives of the vanished side would be signs of life.
    const restore = filter(gone, "output", "meta l4proto tcp drop");
    sender.kill("SIGUSR2");
    await expectAll(port, "minutes");
    restore();
    await expectAll(port, "days");
  }
}

const linkOf = ({ host, ipv4 }: Member) =>
  /hd[0-9a-f]{12}/.exec(host.run(["ip", "route", "get", ipv4]))?.[0] ?? "";

/** Gives the links a qdisc that the cache does not know, until the test ends. */
async function leaveOut({ host }: Member, links: readonly string[]): Promise<void> {
  const shaped = () => cluster.fabric.component(host, "fast path")?.details?.["shaped"];
  const change = async (verb: string, count: number) => {
    for (const link of links) host.run(["tc", "qdisc", verb, "dev", link, "clsact"]);
    await expect.poll(shaped, { timeout: waitMs }).toHaveLength(count);
  };
  onTestFinished(() => change("delete", 0));
  await change("add", links.length);
}

describe.each([4, 6])("connections of IPv%i with random histories", (family) => {
  const addressOf = () => addressesOf(server.result)[family === 4 ? 0 : 1] ?? "";

  test("stay for days while idle, for minutes while a peer is gone, and close at a reset", async () => {
    const port = 9100 + family;
    const { serving, calling } = await chatted(port, addressOf());
    await expectFollowsPeers(port, { serving, calling });
    calling.kill("SIGHUP");
    await expectAll(port, "CLOSE");
  }, 240_000);
});

test("the same holds after the cache has left out the links of open connections", async () => {
  const port = 9400;
  const { serving, calling } = await chatted(port, server.ipv4);
  await leaveOut(client, ["eth0", "heddle0"]);
  await leaveOut(server, ["eth0", linkOf(server)]);
  await expectFollowsPeers(port, { serving, calling });
  calling.kill("SIGHUP");
  await expectAll(port, "CLOSE");
}, 240_000);

test("the agent repairs the entries of idle connections if the host drops the ACKs for conntrack", async () => {
  const rule = "meta pkttype multicast meta l4proto tcp counter drop";
  for (const host of cluster.hosts) {
    host.run([
      "nft",
      `table inet early { chain raw { type filter hook prerouting priority raw; ${rule}; }; }`,
    ]);
    onTestFinished(() => void host.run(["nft", "delete table inet early"]));
  }
  const { calling } = await chatted(9300, server.ipv4);
  expect(client.host.run(["nft", "list table inet early"])).not.toContain("packets 0 ");
  calling.kill("SIGWINCH");
  await expectAll(9300, "days");
  calling.kill("SIGHUP");
});

async function idleConnection(port: number) {
  const connection = client.container.start([...tcpFlows, "idle", server.ipv4, `${port}`]);
  await waitFor("the first exchanges", () => connection.stdout === "idle\n");
  return connection;
}

test("conntrack sees the ACK of a half-closed connection's FIN", async () => {
  (await idleConnection(ports.halfClosed)).kill("SIGHUP");
  const states = () => tracked(ports.halfClosed).map(({ state }) => state);
  await expect.poll(states, { timeout: waitMs }).toEqual(["CLOSE_WAIT", "CLOSE_WAIT"]);
});

test("keepalives do not shorten a connection after the cache has left out the link of its answers", async () => {
  await idleConnection(ports.leftOut);
  const { host } = server;
  await leaveOut(server, [linkOf(server)]);
  // The agent looks every two seconds, and a keepalive and its answer pass every second.
  const uncached = countUncached([host], ports.leftOut);
  const timeouts: number[] = [];
  await waitFor("five keepalives", () => {
    timeouts.push(...trackedConnections(host, ports.leftOut).map(({ timeoutSeconds }) => timeoutSeconds));
    return uncached() >= 10;
  });
  expect(Math.min(...timeouts)).toBeGreaterThan(300);
});

test("tcpdump on the host sees a reset twice, and its receiver gets it once", async () => {
  const filter = `tcp dst port ${ports.watched} and tcp[tcpflags] & (tcp-fin | tcp-rst) != 0 and tcp[tcpflags] & tcp-ack != 0`;
  const onHost = await Sniffer.start(client.host.netns, linkOf(client), filter, "-tS");
  onTestFinished(() => onHost.stop());
  const atServer = await Sniffer.start(server.container.netns, "eth0", `(${filter}) or icmp`, "-tS");
  onTestFinished(() => atServer.stop());
  await client.container.runAsync([...tcpFlows, "reset", server.ipv4, `${ports.watched}`, "1"]);
  const reset = await atServer.seen("Flags [R.]");
  await expect.poll(() => onHost.lines, { timeout: waitMs }).toEqual([reset, reset]);
  client.container.run(["ping", "-c1", server.ipv4]);
  await atServer.seen("echo request");
  expect(atServer.lines.filter((line) => line.includes("Flags"))).toEqual([reset]);
});

test("the programs make less than one ACK for conntrack per second and connection", async () => {
  const { host } = client;
  const rule = "meta pkttype multicast meta l4proto tcp counter";
  host.run(["nft", `table inet made { chain raw { type filter hook prerouting priority raw; ${rule}; }; }`]);
  onTestFinished(() => void host.run(["nft", "delete table inet made"]));
  const startMs = performance.now();
  const { calling } = await chatted(9600, server.ipv4);
  const made = Number(/packets (\d+)/.exec(host.run(["nft", "list table inet made"]))?.[1]);
  calling.kill("SIGHUP");
  expect(made).toBeGreaterThan(0);
  expect(made / count).toBeLessThan((performance.now() - startMs) / 1000);
});

test("`ct state invalid` misses a segment outside of the window, also in a connection of the host itself", async () => {
  const port = 9005;
  const { router } = cluster.lab;
  const rule = `tcp dport ${port} tcp flags == ack ct state invalid counter`;
  // The first two keepalives get numbers that are half the range apart, so one is beyond the window.
  const strays = [7, 2 ** 31 + 7].map(
    (number) =>
      `tcp dport ${port} tcp flags == ack limit rate 1/day burst 1 packets tcp sequence set ${number} accept`,
  );
  const add = (host: Host, hook: string, rules: string) => {
    host.run([
      "nft",
      `table inet window { chain ${hook} { type filter hook ${hook} priority 0; ${rules}; }; }`,
    ]);
    onTestFinished(() => void host.run(["nft", "delete table inet window"]));
    return () => Number(/packets (\d+)/.exec(host.run(["nft", "list table inet window"]))?.[1]);
  };
  // The router has the default setting.
  const invalidAtRouter = add(router, "forward", rule);
  const invalidAtNode = add(server.host, "input", rule);
  const serving = server.host.start([...tcpFlows, "serve", `${port}`]);
  await waitFor("the server", () => serving.stdout !== "");
  const connection = client.host.start([...tcpFlows, "idle", server.host.address, `${port}`]);
  await waitFor("the first exchanges", () => connection.stdout === "idle\n");
  add(client.host, "output", strays.join("; "));
  await waitFor("an invalid segment", () => invalidAtRouter() > 0);
  connection.kill("SIGUSR2");
  await waitFor("more exchanges", () => connection.stdout === "idle\nidle\n");
  expect(invalidAtNode()).toBe(0);
  for (const each of [connection, serving]) await each.stop();
});

describe("without an agent", () => {
  beforeAll(async () => {
    for (const host of cluster.hosts) await cluster.fabric.agent(host).killHard();
  });

  test("cached connections that end by a reset are closed in conntrack", async () => {
    const uncached = countUncached(cluster.hosts, ports.reset);
    for (const address of addressesOf(server.result)) {
      const resets = await client.container.runAsync([...tcpFlows, "reset", address, `${ports.reset}`, "6"]);
      expect(resets).toMatchObject({ status: 0, stderr: "" });
    }
    // 12 connections, two hosts, and 512 packets each.
    expect(uncached()).toBeLessThan((12 * 2 * 512) / 2);
    await expect.poll(() => tracked(ports.reset).map(({ state }) => state)).toEqual(Array(24).fill("CLOSE"));
  });

  test("an idle connection to a service address keeps its entries, also after stray resets", () =>
    assertSurvivesStrayResets(client, server, serviceAddress, ports.idle));

  test("idle connections stay for days, apart from the few that the next agent repairs", async () => {
    // About one entry in a thousand needs the agent, because the programs' own ACK has failed.
    const failedMax = 4;
    const port = 9200;
    const { calling } = await chatted(port, server.ipv4);
    const lasting = () => tracked(port).filter(({ timeoutSeconds }) => timeoutSeconds > 300).length;
    await expect.poll(lasting, { timeout: waitMs }).toBeGreaterThanOrEqual(2 * count - failedMax);
    for (const host of cluster.hosts) await cluster.fabric.startAgent(host, ...flags);
    await expectAll(port, "days");
    calling.kill("SIGHUP");
  });
});

test("conntrack follows the peers of connections that have moved to WireGuard", async () => {
  const port = 9500;
  const hasWay = (way: string) =>
    expect
      .poll(
        () => cluster.hosts.map((host) => cluster.fabric.component(host, "overlay")?.details?.["nodes"]),
        { timeout: waitMs, interval: 1000 },
      )
      .toMatchObject([[{ way }], [{ way }]]);
  cluster.fabric.ask(cluster.hosts[0] as Host, "node", "relays", "--any");
  for (const host of cluster.hosts) {
    await cluster.fabric.agent(host).killHard();
    await cluster.fabric.startAgent(host, ...flags, "--wireguard-go", "--relay");
  }
  await hasWay("vxlan");
  const ends = await chatted(port, server.ipv4);
  cluster.lab.router.run([
    "nft",
    "table inet cut { chain vxlan { type filter hook forward priority 0; udp dport 4789 drop; }; }",
  ]);
  await hasWay("wireguard");
  await expectFollowsPeers(port, ends);
  ends.calling.kill("SIGHUP");
  await expectAll(port, "CLOSE");
}, 300_000);

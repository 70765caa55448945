/** Routes to a LAN through two gateways, on a real kernel: what they open, what stays closed, and how they change. */
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Trace } from "../../api/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { ready, waitFor } from "../lab/command.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import {
  askCommand,
  type Client,
  comesFrom,
  echoPort,
  lan,
  RoutedSite,
  routesRow,
  seenBy,
  serveSources,
  sourceAt,
} from "../lab/routed-site.ts";
import { difference } from "../lab/test-cluster.ts";

let site: RoutedSite;
let [s1, s2, near, far] = [] as unknown as [Host, Host, Host, Host];
/** In the networks `demo`, `plain` and `secret`, which are admitted, and in `other`, which is not. */
let [client, neighbour, plain, secret, other] = [] as unknown as [Client, Client, Client, Client, Client];

/** Chains, tables and transit addresses. A random address can contain the same digits. */
const ofRoutes = /routes_|(?<![\w:])747[2-5](?!\w|:\S)|(?<![\d.])253\./;
const linesOf = (host: Host) => host.snapshot().filter((line) => ofRoutes.test(line));

/** Counts the packets that match at a hook of the host, until the test ends. */
function counter(host: Host, hook: string, matches: string): () => number {
  const table = `count_${hook}`;
  const input = `table inet ${table} { chain c { type filter hook ${hook} priority ${hook === "prerouting" ? -400 : 400}; ${matches} counter; }; }`;
  host.run(["nft", "-f", "-"], { input });
  onTestFinished(() => void host.run(["nft", "delete", "table", "inet", table]));
  return () => Number(/packets (\d+)/.exec(host.run(["nft", "list", "table", "inet", table]))?.[1]);
}

/** Adds a route or a rule until the test ends. */
function temporary(host: Host, kind: "route" | "rule", words: string): void {
  host.run(["ip", kind, "add", ...words.split(" ")]);
  onTestFinished(() => void host.tryRun(["ip", kind, "delete", ...words.split(" ")]));
}

/** Sends a client's packets for the LAN to s1, as a node that ignores the routes' networks would. */
function forceToGateway({ ipv4 }: Client): void {
  temporary(far, "rule", `from ${ipv4} to ${lan.range4} lookup 7472 priority 100`);
}

beforeAll(async () => {
  site = await RoutedSite.open(["--wireguard-go", "--fast-path"]);
  [s1, s2, near, far] = ["s1", "s2", "near", "far"].map((name) => site.cluster.host(name)) as [
    Host,
    Host,
    Host,
    Host,
  ];
  await serveSources(site.db);
  await site.change("network create plain --pool 10.91.0.0/16 --no-masquerade");
  await site.change("network create other --pool 10.92.0.0/16 --no-masquerade --policy open");
  await site.change("network create secret --pool 10.93.0.0/16 fd93::/64 --encrypt");
  client = await site.attach("far", "demo");
  plain = await site.attach("far", "plain");
  other = await site.attach("far", "other");
  secret = await site.attach("far", "secret");
}, 180_000);
afterAll(() => site?.cluster.dispose());

describe("a route", () => {
  test("carries both families under the gateway's address, and names the addresses to admit", async () => {
    expect(await sourceAt(client.container, lan.db4)).toBeUndefined();
    const output = await site.change(`route add ${lan.range4} --via s1 s2 --network demo plain secret`);
    expect(output).toContain(`The machines in ${lan.range4} must admit 10.0.5.1, 10.0.5.2.`);
    await site.change(`route add ${lan.range6} --via s1 s2 --network demo secret`);
    await comesFrom(client.container, lan.db4, "10.0.5.1");
    await comesFrom(client.container, lan.db6, "fd05::1");
    expect((await seenBy(client.container, lan.db4, { protocol: "udp" }))?.ip).toBe("10.0.5.1");
    expect(await sourceAt(plain.container, lan.db4)).toBe("10.0.5.1");
    expect(routesRow(far)).toMatchObject({
      state: "ok",
      summary: expect.stringContaining(`${lan.range4} via s1`),
    });
  });

  test("leaves a node without clients alone, and is there for the first packet of its first one", async () => {
    await site.change("network create late --pool 10.94.0.0/16");
    await site.change("route add 10.0.6.0/24 --via s1 --network late");
    expect(near.snapshot().filter((line) => line.includes("10.0.6.0"))).toEqual([]);
    const leaks = counter(near, "postrouting", "oifname eth0 ip daddr 10.0.6.0/24");
    const { container } = await site.attach("near", "late");
    await container.runAsync(["ping", "-c1", "-W1", "10.0.6.1"]);
    expect(leaks()).toBe(0);
    expect(near.run(["ip", "rule"])).toContain("from 10.94.0.0/16 to 10.0.6.0/24");
    await site.change("route rm 10.0.6.0/24");
  });

  test("returns its replies through the tunnel to a node on the gateway's link", async () => {
    neighbour = await site.attach("near", "demo");
    const block = neighbour.ipv4;
    await site.attach("s1", "demo");
    await waitFor("a direct path", () => s1.run(["ip", "route", "get", block]).includes("dev eth0"));
    const direct = counter(near, "prerouting", `iifname eth0 ip saddr ${lan.db4}`);
    await comesFrom(neighbour.container, lan.db4, "10.0.5.1");
    expect(direct()).toBe(0);
  });

  test("leaves a client node's published ports open to the range, also with a strict rp_filter", async () => {
    site.cluster.lab.addUplink(near, "eth1", 5);
    onTestFinished(() => void near.run(["ip", "link", "delete", "eth1"]));
    near.run(["sysctl", "-qw", "net.ipv4.conf.eth1.rp_filter=1"]);
    near.run(["ip", "address", "add", "10.0.5.3/24", "dev", "eth1"]);
    await serveSources(neighbour.container);
    const input = `table ip published { chain c { type nat hook prerouting priority dstnat; ip daddr 10.0.5.3 dnat to ${neighbour.ipv4}; }; }`;
    near.run(["nft", "-f", "-"], { input });
    await comesFrom(site.db, "10.0.5.3", lan.db4);
  });

  test("settles: the agents find their rules as they wrote them", async () => {
    for (const host of [s1, far]) {
      const before = host.run(["nft", "-a", "list", "chain", "inet", "heddle", "routes_nat"]);
      await site.cluster.fabric.agent(host).killHard();
      expect(await sourceAt(client.container, lan.db4)).toBe("10.0.5.1");
      await site.cluster.startAgent(host);
      await allApplied(near);
      expect(host.run(["nft", "-a", "list", "chain", "inet", "heddle", "routes_nat"])).toBe(before);
    }
  });

  test("shows its gateway in a trace and in the flows", async () => {
    const trace = site.cluster.fabric.ask(far, "trace", client.ipv4, `${lan.db4}:${echoPort}`) as Trace;
    expect(trace.broken).toBeUndefined();
    expect(trace.hops.find(({ hop }) => hop === "gateway")?.text).toContain("gateway s1");
    const refused = far.tryRun(far.heddle("trace", other.ipv4, `${lan.db4}:${echoPort}`));
    expect(refused.stdout).toContain("does not admit network other");
    await sourceAt(client.container, lan.db4);
    expect(far.run(far.heddle("flows"))).toMatch(/10\.0\.5\.100.* via gateway s1/);
  });
});

describe("a route opens only what it names", () => {
  test("a machine in the range opens no connection through WireGuard", async () => {
    await serveSources(secret.container);
    temporary(site.db, "route", "10.93.0.0/16 via 10.0.5.1");
    const arrived = counter(far, "postrouting", `ip saddr ${lan.range4} ip daddr ${secret.ipv4}`);
    expect(await sourceAt(site.db, secret.ipv4)).toBeUndefined();
    // The gateway's own programs pass its rules for forwarded packets, so here the client's node must refuse.
    const sent = counter(far, "prerouting", 'iifname "heddlewg*" ip saddr 10.0.5.1');
    expect(await seenBy(s1, secret.ipv4, { localAddress: "10.0.5.1" })).toBeUndefined();
    expect(sent()).toBeGreaterThan(0);
    expect(arrived()).toBe(0);
    expect(await sourceAt(s1, secret.ipv4)).toBeDefined();
  });

  test("the gateway refuses a network that is not admitted, also where another program forwards", async () => {
    s1.run(["sysctl", "-qw", "net.ipv4.ip_forward=1"]);
    await waitFor(
      "the rules against transit to go",
      () => !s1.run(["nft", "list", "ruleset"]).includes("@unforwarded4"),
    );
    forceToGateway(other);
    const arrived = counter(s1, "prerouting", `iifname heddle0 ip saddr ${other.ipv4}`);
    const left = counter(site.db, "prerouting", `tcp dport ${echoPort}`);
    expect(await sourceAt(other.container, lan.db4)).toBeUndefined();
    expect(arrived()).toBeGreaterThan(0);
    expect(left()).toBe(0);
  });

  test("the gateway's own address in the range answers only admitted networks", async () => {
    await serveSources(s1);
    forceToGateway(other);
    expect(await sourceAt(other.container, "10.0.5.1")).toBeUndefined();
    expect(await sourceAt(client.container, "10.0.5.1")).toBe(client.ipv4);
  });

  test("a container's low port does not reach the range", async () => {
    for (const protocol of ["tcp", "udp"] as const)
      expect((await seenBy(client.container, lan.db4, { localPort: 800, protocol }))?.port).toBeGreaterThan(
        1023,
      );
  });

  test("an encrypted network reaches the gateway only through WireGuard", async () => {
    const readable = counter(s1, "prerouting", `iifname heddle0 ip saddr ${secret.ipv4}`);
    await comesFrom(secret.container, lan.db4, "10.0.5.1");
    await comesFrom(secret.container, lan.db6, "fd05::1");
    forceToGateway(secret);
    expect(await sourceAt(secret.container, lan.db4)).toBeUndefined();
    expect(readable()).toBe(0);
  });

  test("the command says that the gateway's own containers reach the range, and --deny closes it", async () => {
    await site.change("network create local --pool 10.95.0.0/16");
    const local = await site.attach("s1", "local");
    expect(await seenBy(local.container, lan.db4, { localPort: 800 })).toMatchObject({
      ip: "10.0.5.1",
      port: expect.toSatisfy((port: number) => port > 1023),
    });
    const output = await site.change("route add 10.0.7.0/24 --via s1 --network demo");
    expect(output).toContain("`heddle network update NAME --deny 10.0.7.0/24` closes it");
    await site.change("route rm 10.0.7.0/24");
    await site.change(`network update local --deny ${lan.range4}`);
    expect(await sourceAt(local.container, lan.db4)).toBeUndefined();
  });

  test("a client sends nothing to a tunnel's port under the gateway's address", async () => {
    const arrived = counter(site.db, "prerouting", "udp dport 4789");
    await seenBy(client.container, lan.db4, { protocol: "udp", port: 4789 });
    expect(await sourceAt(client.container, lan.db4)).toBe("10.0.5.1");
    expect(arrived()).toBe(0);
  });

  test("denied ranges and policies apply as before", async () => {
    await site.change(`network update plain --deny ${lan.db4}/32`);
    expect(await sourceAt(plain.container, lan.db4)).toBeUndefined();
    expect(near.run(near.heddle("route", "show", lan.range4))).toContain(
      `Network plain still denies ${lan.db4}/32; \`heddle network update plain --remove-deny ${lan.db4}/32\` opens all`,
    );
    site.cluster.fabric.applyPolicy("closed", { podSelector: {}, policyTypes: ["Egress"] });
    await allApplied(near);
    expect(await sourceAt(client.container, lan.db4)).toBeUndefined();
    await site.change("policy rm demo/closed");
    await comesFrom(client.container, lan.db4, "10.0.5.1");
  });

  test("no packet leaves by the client's own address while nftables is empty", async () => {
    far.run(["sysctl", "-qw", "net.ipv4.ip_forward=1"]);
    const leaks = counter(site.cluster.lab.router, "prerouting", `iifname != s5 ip daddr ${lan.range4}`);
    await site.cluster.fabric.agent(far).killHard();
    far.run(["nft", "flush", "ruleset"]);
    await sourceAt(client.container, lan.db4);
    await site.cluster.startAgent(far);
    await comesFrom(client.container, lan.db4, "10.0.5.1");
    expect(leaks()).toBe(0);
  });
});

describe("--nodes", () => {
  test("admits the hosts with their low ports, and only then", async () => {
    expect(await sourceAt(far, lan.db4)).toBeUndefined();
    for (const range of [lan.range4, lan.range6]) await site.change(`route update ${range} --nodes`);
    await comesFrom(far, lan.db4, "10.0.5.1");
    await comesFrom(far, lan.db6, "fd05::1");
    expect((await seenBy(far, lan.db4, { localPort: 800 }))?.port).toBeLessThan(1024);
    expect(await sourceAt(other.container, lan.db4)).toBeUndefined();
  });

  test("captures no node, no own subnet and no reply, though the range contains them all", async () => {
    const { lab } = site.cluster;
    const beside = lab.addHost("beside", 2);
    const behind = lab.addHost("behind", 3);
    await Promise.all([beside, behind, s2, far].map((host) => serveSources(host)));
    await serveSources(client.container);
    await site.change("route add 10.77.0.0/16 --via s1 --network demo --nodes");
    await comesFrom(far, behind.address, s1.address);
    expect(await sourceAt(client.container, behind.address)).toBe(s1.address);
    expect(await sourceAt(far, beside.address)).toBe(far.address);
    expect(await sourceAt(far, s2.address)).toBe(far.address);
    expect(await sourceAt(behind, far.address)).toBe(behind.address);
    temporary(beside, "route", `${client.ipv4} via ${far.address}`);
    expect(await sourceAt(beside, client.ipv4)).toBeUndefined();
    await site.change("network update demo --routed-clients firewall");
    expect(await sourceAt(beside, client.ipv4)).toBe(beside.address);
    await site.change("route rm 10.77.0.0/16");
    expect(await sourceAt(far, behind.address)).toBe(far.address);
    expect(await sourceAt(client.container, behind.address)).toBe(far.address);
  });

  test("a service in the range works at its service address, for containers and hosts", async () => {
    const service = { Name: "db", Address: lan.db4, Port: echoPort, Meta: { "heddle-virtual": "true" } };
    await site.cluster.registered(near, service);
    const address = await site.cluster.serviceAddress(far, "db");
    expect(await sourceAt(client.container, address)).toBe("10.0.5.1");
    expect(await sourceAt(far, address)).toBe("10.0.5.1");
  });
});

describe("failover", () => {
  const codesOf = (host: Host, row?: string) => routesRow(host, row)?.problems?.map(({ code }) => code) ?? [];

  test("passes over a gateway that has lost its LAN, and the status names the missing spare", async () => {
    const leaks = counter(site.cluster.lab.router, "prerouting", `iifname != s5 ip daddr ${lan.range4}`);
    const sender = client.container.start(askCommand(lan.db4, { protocol: "udp", times: 600 }));
    await waitFor("the first answer", () => sender.stdout.includes("10.0.5.1 "));
    s1.run(["ip", "link", "set", "eth1", "down"]);
    await waitFor("the same socket to use the spare", () => sender.stdout.includes("10.0.5.2 "));
    await sender.killHard();
    await waitFor("s1 to notice", () => codesOf(s1).includes("gateway-without-exit"));
    await allApplied(near);
    await comesFrom(client.container, lan.db4, "10.0.5.2");
    await comesFrom(secret.container, lan.db6, "fd05::2");
    expect(await sourceAt(far, lan.db4)).toBe("10.0.5.2");
    expect(codesOf(far)).toContain("route-without-spare");
    await expect
      .poll(() => near.run(near.heddle("route", "show", lan.range4)), commandPoll)
      .toMatch(/s1 +failed +- +has lost its route/);
    expect(leaks()).toBe(0);
  });

  test("the status names a route without a gateway and its services, until a gateway is repaired", async () => {
    site.cluster.lab.router.run(["ip", "link", "set", "p-s2-5", "down"]);
    await waitFor("the route to fail", () => codesOf(far).includes("route-without-gateway"));
    expect(routesRow(s2)?.summary).toContain("has no carrier on eth1");
    const fabricStatus = () => near.tryRun(near.heddle("status", "--fabric")).stdout;
    await expect.poll(fabricStatus, { timeout: 30_000, interval: 1000 }).toContain("do not reach service db");
    s1.run(["ip", "link", "set", "eth1", "up"]);
    site.cluster.lab.router.run(["ip", "link", "set", "p-s2-5", "up"]);
    await waitFor("the route to work", () => [far, s1, s2].every((host) => routesRow(host)?.state === "ok"));
  });

  test("needs no server, and new connections work within 5 s", async () => {
    await site.change(`route update ${lan.range4} --via s1 --yes`);
    await site.change(`route update ${lan.range4} --via s1 s2`);
    await comesFrom(client.container, lan.db4, "10.0.5.1");
    await site.cluster.fabric.server.killHard();
    const sender = client.container.start(askCommand(lan.db4, { protocol: "udp", times: 600 }));
    await waitFor("the first answer", () => sender.stdout.includes("10.0.5.1 "));
    const beganMs = performance.now();
    site.cluster.lab.cable(s1, false);
    await waitFor("the spare gateway", () => sender.stdout.includes("10.0.5.2 "));
    expect(performance.now() - beganMs).toBeLessThan(5000);
    await sender.killHard();
    expect(await sourceAt(client.container, lan.db4)).toBe("10.0.5.2");
    site.cluster.lab.cable(s1, true);
    await site.cluster.fabric.startServer();
    await site.cluster.connected();
  });
});

describe("the end of a route", () => {
  test("ends its connections, and leaves nothing in the kernel", async () => {
    const program = join(import.meta.dirname, "../lab/tcp-echo.ts");
    await ready(site.db.start([process.execPath, program, "serve", "7000"]));
    // With several streams, one is likely to have a reply under way.
    const streams = Array.from({ length: 6 }, () =>
      client.container.start([process.execPath, program, "connect", lan.db4, "7000"]),
    );
    const lengths = () => streams.map(({ stdout }) => stdout.length);
    await waitFor("the streams", () => lengths().every((length) => length > 5));
    const unmasqueraded = counter(
      site.cluster.lab.router,
      "prerouting",
      `ip daddr ${lan.range4} ip saddr ${client.ipv4}`,
    );
    for (const range of [lan.range4, lan.range6]) await site.change(`route rm ${range}`);
    const received = lengths();
    expect(await sourceAt(client.container, lan.db4)).toBeUndefined();
    expect(lengths()).toEqual(received);
    expect(unmasqueraded()).toBe(0);
    expect([s1, s2, near, far].flatMap(linesOf)).toEqual([]);
    expect(routesRow(far)).toBeUndefined();
  });

  test("also ends the flows of a node whose agent was down", async () => {
    await site.change(`route add ${lan.range4} --via s2 --network demo`);
    const sender = client.container.start(askCommand(lan.db4, { protocol: "udp", times: 600 }));
    await waitFor("the first answer", () => sender.stdout.includes("10.0.5.2 "));
    const unmasqueraded = counter(
      site.cluster.lab.router,
      "prerouting",
      `ip daddr ${lan.range4} ip saddr ${client.ipv4}`,
    );
    await site.cluster.fabric.agent(far).killHard();
    near.run(near.heddle("route", "rm", lan.range4));
    await site.cluster.startAgent(far);
    await waitFor("the rules to go", () => linesOf(far).length === 0);
    const masqueraded = counter(far, "postrouting", `ip daddr ${lan.range4}`);
    await waitFor("a packet on the node's own way", () => masqueraded() > 0);
    expect(unmasqueraded()).toBe(0);
    await sender.killHard();
  });

  test("a purge removes a gateway's routes", async () => {
    await site.change(`route add ${lan.range4} --via s2 --network demo`);
    const before = linesOf(s2);
    s2.run(s2.heddle("down", "--purge", "--yes", "--force", "--data-dir", s2.dataDir));
    expect(difference(before, linesOf(s2))).toHaveLength(before.length);
    expect(before.length).toBeGreaterThan(0);
  });
});

/** Conntrack misses the packets that the fast path forwards. It must still close reset connections, and keep live ones. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { countUncached, tcpFlows, trackedConnections } from "../lab/fast-path.ts";
import { addressesOf, type Member, TestCluster } from "../lab/test-cluster.ts";

const ports = { reset: 9000, idle: 9001 } as const;
const daySeconds = 86_400;

let cluster: TestCluster;
let client: Member;
let server: Member;
let serviceAddress: string;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 }, agent: () => ["--no-docker", "--fast-path"] });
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
  for (const host of cluster.hosts) {
    // Closed entries stay visible on a slow machine.
    host.run(["sysctl", "-qw", "net.netfilter.nf_conntrack_tcp_timeout_close=600"]);
    await cluster.fabric.agent(host).killHard();
  }
});
afterAll(() => cluster?.dispose());

const tracked = (port: number) => cluster.hosts.flatMap((host) => trackedConnections(host, port));

test("cached connections that end by a reset are closed in conntrack, without an agent", async () => {
  const uncached = countUncached(cluster.hosts, ports.reset);
  for (const address of addressesOf(server.result)) {
    const resets = await client.container.runAsync([...tcpFlows, "reset", address, `${ports.reset}`, "6"]);
    expect(resets).toMatchObject({ status: 0, stderr: "" });
  }
  // 12 connections, two hosts, and 512 packets each.
  expect(uncached()).toBeLessThan((12 * 2 * 512) / 2);
  await expect.poll(() => tracked(ports.reset).map(({ state }) => state)).toEqual(Array(24).fill("CLOSE"));
});

test("an idle connection to a service address keeps its entries, also after stray resets", async () => {
  const connection = client.container.start([...tcpFlows, "idle", serviceAddress, `${ports.idle}`]);
  const lasting = { state: "ESTABLISHED", timeoutSeconds: expect.toSatisfy((left) => left > daySeconds) };
  await waitFor("the first exchanges", () => connection.stdout === "idle\n");
  // The rules below would take a delayed ACK and those of its retransmissions, whose number is the right one.
  await waitFor("the last ACK", () =>
    /^0 +0 /.test(server.container.run(["ss", "-Htn", "state", "established", `sport = ${ports.idle}`])),
  );
  expect(tracked(ports.idle)).toEqual([lasting, lasting]);

  // Three keepalives become resets: two that are half the range apart, and one that is one below the right number.
  const strays = ["tcp sequence set 7", `tcp sequence set ${2 ** 31 + 7}`, ""];
  // `tcp flags set` also writes the header's length, which recent kernels refuse.
  const rules = strays
    .map(
      (stray) => `tcp flags == ack limit rate 1/day burst 1 packets ${stray} @th,104,8 set 4 counter accept;`,
    )
    .join("");
  client.container.run([
    "nft",
    `table inet stray { chain out { type filter hook output priority 0; ${rules} }; }`,
  ]);
  await waitFor("the resets", () => !client.container.run(["nft", "list ruleset"]).includes("packets 0 "));
  expect(tracked(ports.idle)).toEqual([lasting, lasting]);

  connection.kill("SIGUSR2");
  await waitFor("more exchanges", () => connection.stdout === "idle\nidle\n" || !connection.running);
  expect(connection.running, connection.stderr).toBe(true);
});

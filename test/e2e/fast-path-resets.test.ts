/** Conntrack misses the packets that the fast path forwards. It must still close reset connections, and keep live ones. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { countUncached, tcpFlows, trackedConnections } from "../lab/fast-path.ts";
import { assertSurvivesStrayResets } from "../lab/stray-resets.ts";
import { addressesOf, type Member, TestCluster } from "../lab/test-cluster.ts";

const ports = { reset: 9000, idle: 9001 } as const;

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

test("an idle connection to a service address keeps its entries, also after stray resets", () =>
  assertSurvivesStrayResets(client, server, serviceAddress, ports.idle));

/** The length of node leases, the return after the end of one, the wait for a node without a server, and a network that is removed by force. */
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { type Member, TestCluster } from "../lab/test-cluster.ts";

const dayMs = 24 * 3600_000;
const agentOptions = ["--no-docker", "--wireguard-go"];
const poll = { interval: 500, timeout: 60_000 };
let cluster: TestCluster;
let h1: Host, h2: Host;
let near: Member, far: Member;

const talk = () =>
  waitFor("the containers to talk", () => near.container.run(["ping", "-c1", "-W1", far.ipv4]), 30_000);
const epochOfH2 = () =>
  askApi<{ name: string; epoch: number }[]>(h1, "nodes").find(({ name }) => name === "h2")?.epoch;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 }, agent: () => agentOptions });
  [h1, h2] = cluster.hosts as [Host, Host];
  near = await cluster.attach(h1);
  far = await cluster.attach(h2);
  await talk();
}, 120_000);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(() => cluster.dispose());

test("`heddle lease` shows the lengths of a new fabric, changes them, and names the nodes that keep a longer lease", () => {
  expect(h2.run(h2.heddle("lease"))).toMatch(/ordinary +14 days +14 days 15 h\nephemeral +1 h +1 h 3 min\n$/);
  expect(h1.tryRun(h1.heddle("lease", "--ordinary", "1h"))).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("choose a length from 2 h to 28 days"),
  });
  expect(cluster.fabric.ask(h1, "lease", "--ordinary", "2d", "--ephemeral", "20s")).toMatchObject({
    ordinary: { lengthMs: 2 * dayMs },
    ephemeral: { lengthMs: 20_000 },
    longerLeases: [{ node: "h1", lengthMs: 14 * dayMs }, { node: "h2" }],
  });
});

test("a node whose lease has ended returns with its containers, under a lease of the new length", async () => {
  const epoch = epochOfH2() ?? 0;
  await cluster.fabric.agent(h2).stop();
  await waitFor("the end of the lease", () => h1.run(h1.heddle("node", "forget", "--force", "h2")), 30_000);
  const { token } = cluster.fabric.ask(h1, "token", "create", "--node", "h2") as { token: string };
  await cluster.fabric.startAgent(h2, ...agentOptions, "--join-token", token);
  await cluster.connected([h2]);
  await talk();
  expect(epochOfH2()).toBeGreaterThan(epoch);
  expect(cluster.fabric.component(h2, "containers")).toBeUndefined();
  expect(h1.run(h1.heddle("lease"))).toContain("until it expires or they leave the fabric: h1 (14 days)\n");
}, 120_000);

test("a planned change of a WireGuard key waits for a node that reaches no server", async () => {
  const row = () => cluster.fabric.component(h1, "wireguard");
  const key = () => (row()?.details as { publicKey?: string } | undefined)?.publicKey;
  cluster.fabric.ask(h1, "network", "create", "secret", "--pool", "10.91.0.0/16", "--encrypt");
  const first = await waitFor("the key", key);
  for (const host of [h2, h1]) await cluster.fabric.agent(host).stop();
  await cluster.fabric.startAgent(h1, ...agentOptions, "--wireguard-key-lifetime", "10s");
  await expect.poll(() => row()?.summary, poll).toContain("the next key waits for h2");
  expect(key()).toBe(first);
  await cluster.startAgent(h2);
  await expect.poll(key, poll).not.toBe(first);
}, 180_000);

test("the status names the containers of a network that was removed by force, until they are removed", async () => {
  cluster.fabric.ask(h1, "network", "rm", "demo", "--force");
  await expect
    .poll(() => cluster.fabric.component(h2, "ipam")?.problems, poll)
    .toMatchObject([{ code: "network-removed", fix: expect.stringMatching(/^remove the containers/) }]);
  expect(h2.run(h2.heddle("ipam", "show"))).toMatch(new RegExp(`${far.ipv4} +demo`));
  await cluster.cni(h2).del(far.container.attachment);
  await expect.poll(() => cluster.fabric.component(h2, "ipam")?.state, poll).toBe("ok");
}, 120_000);

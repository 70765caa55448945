/**
 * Servers that return to a snapshot of their disks and start without a recovery, and ephemeral nodes that outlast their lease
 * without a server. Containers keep their interfaces, and the tests follow the advice of the status.
 */
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { afterEach, expect, onTestFailed, onTestFinished, test, vi } from "vitest";
import type { FabricStatus, ProcessStatus } from "../../api/index.ts";
import { lostDuring, reaches } from "../e2e/conditions.ts";
import { run, waitFor } from "../lab/command.ts";
import { backUpDisk } from "../lab/disks.ts";
import type { LabFabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { askApi } from "../lab/local-api.ts";
import { openProduction } from "../lab/production-fabric.ts";
import { addressesOf, type Member, TestCluster } from "../lab/test-cluster.ts";

vi.setConfig({ testTimeout: 400_000 });
const slowly = { timeout: 90_000, interval: 1000 };
const pools = ["10.90.0.0/24", "fd90::/64"];
const fixed = ["10.90.0.200", "fd90::c8"];

let opened: TestCluster<LabFabric> | undefined;
afterEach(() => opened?.dispose());

async function watched<Cluster extends TestCluster<LabFabric>>(opening: Promise<Cluster>): Promise<Cluster> {
  const cluster = await opening;
  opened = cluster;
  onTestFailed(() => void process.stderr.write(cluster.fabric.logs()));
  return cluster;
}

const problemsOf = (host: Host) => askApi<FabricStatus>(host, "status/fabric", { prefer: "server" }).problems;
const failingRows = (host: Host) =>
  (JSON.parse(host.tryRun(host.heddle("status", "--json")).stdout) as ProcessStatus).components.filter(
    ({ state }) => state !== "ok",
  );
const hasInterface = ({ container }: Member) => container.tryRun(["ip", "link", "show", "eth0"]).status === 0;

/** Waits until this is the only problem of the fabric. Returns the words of each command in its fix. */
async function onlyProblem(host: Host, code: string): Promise<string[][]> {
  await expect.poll(() => problemsOf(host), slowly).toMatchObject([{ code }]);
  return commandsOf(problemsOf(host)[0]?.fix);
}

function commandsOf(fix = ""): string[][] {
  return [...fix.matchAll(/`heddle ([^`]*)`/g)].map(([, words = ""]) => words.split(" "));
}

async function runUntilDone(host: Host, words: readonly string[] = []): Promise<void> {
  await expect.poll(() => host.tryRun(host.heddle(...words)), slowly).toMatchObject({ status: 0 });
}

async function attachAt(
  cluster: TestCluster<LabFabric>,
  host: Host,
  ips: readonly string[],
): Promise<Member> {
  const container = cluster.container(host);
  const runtime = cluster.cniWith(host, { type: "heddle", network: "demo", runtimeConfig: { ips } });
  const result = await waitFor("the address", () => runtime.add(container.attachment), 60_000);
  return { host, container, result, ipv4: ips[0] ?? "" };
}

/** Stops the only server, whose store the returned function restores. Agents keep their disks. */
async function snapshotOfServer({ fabric }: TestCluster, { dataDir }: Host, options: readonly string[] = []) {
  const copy = (from: string, to: string) =>
    run([
      "sh",
      "-c",
      'rm -f "$2"/store.sqlite*; mkdir -p "$2"; cp -a "$1"/store.sqlite* "$2"',
      "sh",
      from,
      to,
    ]);
  await fabric.server.stop();
  copy(dataDir, `${dataDir}.snapshot`);
  await fabric.startServer(...options);
  return async () => {
    await fabric.server.killHard();
    copy(`${dataDir}.snapshot`, dataDir);
  };
}

test("an older server takes only the address that it has given away, and waits for the recovery across a restart", async () => {
  const cluster = await watched(TestCluster.open({ hosts: { h1: 1, h2: 2, h3: 1 }, pools }));
  const { fabric, lab } = cluster;
  const [h1, h2, h3] = cluster.hosts as [Host, Host, Host];
  const app = await cluster.attach(h1);
  const far = await cluster.attach(h3);
  await fabric.agent(h1).stop();
  await fabric.agent(h3).stop();
  const restore = await snapshotOfServer(cluster, h1);
  await cluster.connected([h2]);
  const first = await cluster.attach(h2);
  const second = await cluster.attach(h2);

  // h1 has not seen the server since the snapshot, so it is no witness, and gets an address of h2's new block.
  lab.cable(h2, false);
  await restore();
  await fabric.startServer();
  await cluster.startAgent(h1);
  const rival = await attachAt(cluster, h1, [second.ipv4]);
  lab.cable(h2, true);
  await onlyProblem(h1, "store-older");
  await expect.poll(() => [first, second, rival].map(hasInterface), slowly).toEqual([true, false, true]);

  await fabric.server.killHard();
  await fabric.startServer();
  const [finish = []] = await onlyProblem(h1, "store-older");
  const refused = cluster.cniWith(h1, { type: "heddle", network: "demo", runtimeConfig: { ips: fixed } });
  await expect(refused.add(cluster.container(h1).attachment)).rejects.toThrow();
  await expect.poll(() => h1.tryRun(h1.heddle(...finish)).stderr, slowly).toContain("not reported yet (h3)");
  await cluster.startAgent(h3);
  await runUntilDone(h1, finish);
  await cluster.connected();
  for (const member of [first, rival, far, await cluster.attach(h2)]) await reaches(app, member);
  await expect.poll(() => problemsOf(h1).map(({ code }) => code), slowly).toEqual(["containers-cut-off"]);
});

test("a network keeps the pool of one that was removed after the snapshot, and a node that returns later begins no recovery", async () => {
  const cluster = await watched(TestCluster.open({ hosts: { h1: 1, h2: 2, h3: 1 }, pools }));
  const { fabric } = cluster;
  const [h1, h2, h3] = cluster.hosts as [Host, Host, Host];
  fabric.ask(h1, "network", "create", "earlier", "--pool", "10.91.0.0/24");
  await fabric.agent(h1).stop();
  const restore = await snapshotOfServer(cluster, h1);
  await cluster.connected([h2, h3]);
  h2.run(h2.heddle("network", "rm", "earlier"));
  fabric.ask(h2, "network", "create", "later", "--pool", "10.91.0.0/24");
  const runtime = cluster.cniWith(h2, { type: "heddle", network: "later" });
  const { attachment } = cluster.container(h2);
  await waitFor("an address", () => runtime.add(attachment), 60_000);
  await cluster.attach(h3);
  await fabric.agent(h3).stop();
  await restore();
  await fabric.startServer();
  await onlyProblem(h1, "store-older");
  await cluster.startAgent(h1);
  await runUntilDone(h1, ["recover", "finish", "--gone", "h3"]);
  await cluster.startAgent(h3);
  await cluster.connected();
  expect(h1.run(h1.heddle("network", "ls"))).not.toContain("earlier");
  await runtime.check(attachment);
  await reaches(await cluster.attach(h1), await cluster.attach(h3));
  await expect.poll(() => problemsOf(h1), slowly).toEqual([]);
});

test("three servers on etcd that all return to a snapshot cost no packet", async () => {
  const cluster = await watched(openProduction({ pools }));
  const { fabric } = cluster;
  const [s1, , s3, n1] = cluster.hosts as [Host, Host, Host, Host];
  const stopAll = () => Promise.all(fabric.servers.map((host) => fabric.kill(host)));
  const startAll = () => Promise.all(fabric.servers.map((host) => cluster.startAgent(host)));
  const app = await cluster.attach(s1);
  const earlier = await attachAt(cluster, n1, fixed);
  await stopAll();
  const restores = fabric.servers.map((host) => backUpDisk(host, fabric.agent(host)));
  await startAll();
  await cluster.connected();
  await cluster.cni(n1).del(earlier.container.attachment);
  const db = await attachAt(cluster, n1, fixed);
  await reaches(app, db);
  const lost = await lostDuring([app, db], async () => {
    await stopAll();
    for (const restore of restores) restore();
    await startAll();
    const isRecovering = (host: Host) =>
      askApi<{ phase: string }>(host, "recovery", { prefer: "server" }).phase === "gathering";
    await expect.poll(() => fabric.servers.every(isRecovering), slowly).toBe(true);
    await runUntilDone(s3, ["recover", "finish"]);
    await cluster.connected();
  });
  expect(lost).toBe(0);
  await reaches(app, { ...db, ipv4: fixed[1] ?? "" });
});

test("a witness keeps a fixed address that changed nodes", async () => {
  const cluster = await watched(TestCluster.open({ hosts: { h1: 1, h2: 2 }, pools }));
  const { fabric } = cluster;
  const [h1, h2] = cluster.hosts as [Host, Host];
  const app = await cluster.attach(h1);
  const earlier = await attachAt(cluster, h1, fixed);
  await fabric.agent(h1).stop();
  const restore = await snapshotOfServer(cluster, h1);
  await cluster.startAgent(h1);
  await cluster.cni(h1).del(earlier.container.attachment);
  const db = await attachAt(cluster, h2, fixed);
  await fabric.agent(h1).stop();
  await restore();
  await fabric.startServer();
  await expect.poll(() => problemsOf(h1).map(({ code }) => code), slowly).toContain("store-older");
  await expect
    .poll(() => failingRows(h2), slowly)
    .toMatchObject([{ name: "server", summary: expect.stringContaining("older copy") }]);
  await cluster.startAgent(h1);
  await runUntilDone(h1, ["recover", "finish"]);
  await cluster.connected();
  for (const ipv4 of addressesOf(db.result)) await reaches(app, { ...db, ipv4 });
});

/** Returns a fabric of h1 with ACLs, and the options of its server. */
async function withTokens() {
  const lab = new Lab();
  const secret = randomUUID();
  const tokenFile = `${lab.directory}/token`;
  writeFileSync(tokenFile, secret);
  vi.stubEnv("HEDDLE_TOKEN", secret);
  onTestFinished(() => void vi.unstubAllEnvs());
  const server = ["--acl", "deny", "--acl-initial-token-file", tokenFile];
  const agent = () => ["--acl-token-file", tokenFile];
  const cluster = await watched(TestCluster.open({ lab, hosts: { h1: 1 }, pools, server, agent }));
  return { cluster, server };
}

test("a tenant that was added after the snapshot is adopted with its network and its container", async () => {
  const { cluster, server } = await withTokens();
  const { fabric } = cluster;
  const h1 = cluster.host("h1");
  const restore = await snapshotOfServer(cluster, h1, server);
  await cluster.connected();
  const network = { name: "physics", pools: ["10.91.0.0/24"] };
  fabric.ask(h1, "tenant", "add", "physics", "--pool", ...network.pools);
  const runtime = cluster.cniWith(h1, { type: "heddle", network: "physics" });
  const { attachment } = cluster.container(h1);
  await waitFor("an address", () => runtime.add(attachment), 60_000);
  await restore();
  await fabric.startServer(...server);
  const [finish] = await onlyProblem(h1, "store-older");
  await runUntilDone(h1, finish);
  await cluster.connected();
  expect(fabric.ask(h1, "tenant", "add", "physics", "--adopt")).toMatchObject({
    networks: [{ ...network, containers: 1 }],
  });
  await runtime.check(attachment);
  await runtime.add(cluster.container(h1).attachment);
  await expect.poll(() => problemsOf(h1), slowly).toEqual([]);
});

test("a tenant's machine stops no other node, and the advice of the status admits it with its addresses", async () => {
  const { cluster, server } = await withTokens();
  const { fabric, lab } = cluster;
  const h1 = cluster.host("h1");
  const lab1 = lab.addHost("lab1", 1);
  fabric.ask(h1, "tenant", "add", "physics");
  const { token } = fabric.ask(h1, "token", "create", "--tenant", "physics") as { token: string };
  await fabric.startAgent(lab1, "--join-token", token);
  fabric.ask(lab1, "cni", "install", "--bin-dir", lab1.binDir, "--conf-dir", lab1.confDir);
  await fabric.agent(h1).stop();
  const restore = await snapshotOfServer(cluster, h1, server);
  // The machine may have had its block before the copy, so only the renewal of its lease is certain to be newer.
  await cluster.connected([lab1]);
  const runtime = cluster.cniWith(lab1, { type: "heddle", network: "physics" });
  const { attachment } = cluster.container(lab1);
  await waitFor("an address", () => runtime.add(attachment), 60_000);
  await restore();
  await fabric.startServer(...server);
  await cluster.startAgent(h1);
  const problem = () => problemsOf(h1).find(({ code }) => code === "tenant-nodes-newer");
  await expect.poll(problem, slowly).toBeDefined();
  await attachAt(cluster, h1, fixed);
  const [begin = [], finish] = commandsOf(problem()?.fix);
  await fabric.server.stop();
  h1.run(h1.heddle(...begin, "--data-dir", h1.dataDir));
  await fabric.startServer(...server);
  await runUntilDone(h1, finish);
  await expect.poll(() => h1.run(h1.heddle("node", "ls")), slowly).toMatch(/^lab1 +physics +yes/m);
  await expect.poll(() => failingRows(lab1).map(({ name }) => name), slowly).not.toContain("server");
  await runtime.check(attachment);
});

test("an ephemeral node keeps its containers through a late restore, and through the removal of its token", async () => {
  const cluster = await watched(TestCluster.open({ hosts: { h1: 1 }, pools }));
  const { fabric, lab } = cluster;
  const h1 = cluster.host("h1");
  const spot = lab.addHost("spot", 1);
  fabric.ask(h1, "lease", "--ephemeral", "20s");
  const { token } = fabric.ask(h1, "token", "create", "--ephemeral") as { token: string };
  await fabric.startAgent(spot, "--join-token", token);
  fabric.ask(spot, "cni", "install", "--bin-dir", spot.binDir, "--conf-dir", spot.confDir);
  const archive = `${h1.dataDir}/backup`;
  const store = `${h1.dataDir}/store.sqlite`;
  h1.run(h1.heddle("snapshot", "save", archive, "--all"));
  const app = await cluster.attach(h1);
  const members = [await attachAt(cluster, spot, fixed), await attachAt(cluster, spot, [])];
  const reachesAll = async () => {
    for (const member of members)
      for (const ipv4 of addressesOf(member.result)) await reaches(app, { ...member, ipv4 });
  };

  await fabric.server.killHard();
  run(["rm", "-f", store, `${store}-wal`, `${store}-shm`]);
  await expect.poll(() => JSON.stringify(failingRows(spot)), slowly).toContain("(expired)");
  h1.run(h1.heddle("snapshot", "restore", archive, "--store", `sqlite:${store}`));
  await fabric.startServer();
  await runUntilDone(h1, ["recover", "finish"]);
  await cluster.connected([h1, spot]);
  await reachesAll();

  h1.run(h1.heddle("token", "rm", token.split(".")[1] ?? ""));
  lab.cable(spot, false);
  await expect.poll(() => h1.run(h1.heddle("node", "ls")), slowly).not.toContain("spot");
  lab.cable(spot, true);
  const [create = []] = await onlyProblem(h1, "nodes-shut-out");
  await fabric.agent(spot).stop();
  await fabric.startAgent(spot, "--join-token", h1.run(h1.heddle(...create)).trim());
  await expect.poll(() => problemsOf(h1), slowly).toEqual([]);
  await reachesAll();
});

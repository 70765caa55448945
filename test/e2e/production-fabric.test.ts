/** The fabric of the production guide: its main job, who may do what, and the loss of a server. The tests build on each other. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { parse } from "yaml";
import type { FabricStatus } from "../../api/index.ts";
import { sendSignal } from "../../base/process/index.ts";
import { pinnedEtcd } from "../../packaging/etcd-package.ts";
import { etcdCallsAt } from "../lab/etcd-calls.ts";
import { freeze } from "../lab/freeze.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { openProduction, type ProductionCluster } from "../lab/production-fabric.ts";
import { reaches } from "./conditions.ts";
import { everyFeatureOptions, testEveryFeature } from "./every-feature.ts";
import { testMainJob } from "./main-job.ts";

let cluster: ProductionCluster;
let s1: Host;
let s2: Host;
let n1: Host;

beforeAll(async () => {
  cluster = await openProduction(everyFeatureOptions);
  [s1, s2, n1] = [cluster.host("s1"), cluster.host("s2"), cluster.host("n1")];
});
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(() => cluster?.dispose());

const problemsAt = (host: Host) => askApi<FabricStatus>(host, "status/fabric").problems;

test("three servers vote, all four machines are nodes under their host names, and all is well", async () => {
  const servers = ["s1", "s2", "s3"].map((name) => ({ name, role: "voter" }));
  expect(cluster.fabric.ask(n1, "server", "ls")).toMatchObject({ servers });
  expect(cluster.fabric.ask(s2, "node", "ls")).toMatchObject(
    ["n1", "s1", "s2", "s3"].map((name) => ({ name })),
  );
  for (const host of cluster.hosts) await expect.poll(() => problemsAt(host), { interval: 500 }).toEqual([]);
});

test("three idle servers make at most ten calls to etcd per second", async () => {
  const calls = () => cluster.fabric.servers.reduce((sum, host) => sum + etcdCallsAt(host), 0);
  const callsPerSecond = async () => {
    const startMs = performance.now();
    const before = calls();
    await setTimeout(6000);
    const made = calls() - before;
    expect(made).toBeGreaterThan(0);
    return (1000 * made) / (performance.now() - startMs);
  };
  // The servers ask more often for some seconds after a join.
  await expect.poll(callsPerSecond, { timeout: 40_000 }).toBeLessThanOrEqual(10);
}, 60_000);

test("the servers run the etcd of heddle-etcd, and the status has no advice on it", () => {
  expect(s2.run(s2.heddle("server", "ls")).split(`answering ${pinnedEtcd()}`)).toHaveLength(4);
  expect(s2.run(s2.heddle("status"))).not.toContain("heddle-etcd");
});

test("without a token, only root on a server may change the fabric", () => {
  for (const host of cluster.hosts) {
    expect(host.run(["curl", "-s", "-XPUT", "127.0.0.1:8500/v1/kv/a"]), host.name).toContain("denied");
    expect(host.tryRun(host.heddle("kv", "put", "a", "1")).status === 0, host.name).toBe(host !== n1);
  }
});

test("the servers answer HTTPS with a certificate of the fabric's CA", () => {
  const authority = join(n1.dataDir, "ca.pem");
  writeFileSync(authority, s1.run(s1.heddle("ca", "show")));
  for (const { address } of cluster.fabric.servers)
    expect(
      n1.run(["curl", "-fsS", "--cacert", authority, `https://${address}:8501/v1/catalog/nodes`]),
    ).toContain('"n1"');
});

testMainJob(() => cluster, "s2", "n1");

test("after the loss of the first server, the node writes and attaches containers", async () => {
  cluster.lab.cable(s1, false);
  await cluster.fabric.kill(s1);
  await expect
    .poll(() => cluster.http(n1, "PUT", "/v1/kv/drill", "passed"), { interval: 250 })
    .toMatchObject({ body: "true" });
  await reaches(await cluster.attach(n1), await cluster.attach(cluster.host("s3")));
  await cluster.resolves("s1.node.consul", [], [s2, n1]);
});

// test/long/distant-servers.test.ts asks at the node, with all three servers.
testEveryFeature(() => cluster, "s2", ["s1"]);

test("the first server returns", async () => {
  cluster.lab.cable(s1, true);
  await cluster.startAgent(s1);
  await cluster.fabric.whole();
  await expect
    .poll(() => cluster.http(s1, "GET", "/v1/kv/drill?raw"), { interval: 250 })
    .toMatchObject({ body: "passed" });
  await expect.poll(() => problemsAt(s1), { interval: 500 }).toEqual([]);
});

async function restartWith(host: Host, settings: Readonly<Record<string, unknown>>): Promise<void> {
  cluster.fabric.configure(host, settings);
  await cluster.fabric.agent(host).killHard();
  await cluster.startAgent(host);
  await cluster.connected();
}

test("one server's settings open nothing and move no address, and the status names them", async () => {
  const s3 = cluster.host("s3");
  await cluster.registered(n1, { Name: "shop", Port: 80, Meta: { "heddle-virtual": "true" } });
  const address = await cluster.serviceAddress(n1, "shop");
  const limits = { sessions: 1000 };
  await restartWith(s3, { acl: undefined, "service-range": "100.98.0.0/16", limits });
  expect(s3.run(["curl", "-s", "-XPUT", "127.0.0.1:8500/v1/kv/a"])).toContain("denied");
  const named = (text: RegExp) => ({ code: "settings-differ", summary: expect.stringMatching(text) });
  await expect
    .poll(() => problemsAt(n1), { interval: 500 })
    .toMatchObject([
      named(/s1, s2, s3: .*`limits.sessions`: s1, s2 have the default, and s3 has 1000/),
      named(/s1, s2, s3: .*`service-range: .240.72.0.0.*`, but s3 has 100.98.0.0/),
    ]);
  for (const host of [s1, s2]) {
    expect(await cluster.serviceAddress(n1, "shop")).toBe(address);
    await restartWith(host, { "service-range": "100.98.0.0/16", limits });
  }
  expect(await cluster.serviceAddress(n1, "shop")).toMatch(/^100\.98\./);
  await expect.poll(() => problemsAt(n1), { interval: 500 }).toEqual([]);
});

test("a server with an outdated file is cured by the value that the status names", async () => {
  const address = await cluster.serviceAddress(n1, "shop");
  await restartWith(s2, { acl: "off", "service-range": "100.97.0.0/16" });
  await expect.poll(() => problemsAt(n1), { interval: 500 }).toHaveLength(2);
  const lines = problemsAt(n1).map(({ fix }) => /^set `(.*)` on s2,/.exec(fix)?.[1]);
  await restartWith(s2, parse(lines.join("\n")));
  expect(s2.run(["curl", "-s", "-XPUT", "127.0.0.1:8500/v1/kv/a"])).toContain("denied");
  await expect.poll(() => problemsAt(n1), { interval: 500 }).toEqual([]);
  expect(await cluster.serviceAddress(n1, "shop")).toBe(address);
});

test("a pause of all members costs no node its health or its lock, and a machine that died in it goes down", async () => {
  const get = async (path: string) => JSON.parse((await cluster.http(s2, "GET", `/v1/${path}`)).body);
  const session = JSON.parse((await cluster.http(n1, "PUT", "/v1/session/create", "{}")).body).ID;
  expect(await cluster.http(n1, "PUT", `/v1/kv/lock?acquire=${session}`)).toMatchObject({ body: "true" });
  const health = () => Promise.all(["n1", "s2", "s3"].map((node) => get(`health/node/${node}`)));
  const before = await health();
  const members = cluster.fabric.servers.map((host) => cluster.fabric.etcdPid(host) as number);
  for (const pid of members) freeze(pid);
  const backup = s2.start(
    s2.heddle("snapshot", "save", "--all", "--every", "1h", join(s2.dataDir, "backup")),
  );
  await setTimeout(11_000);
  await cluster.fabric.kill(s1);
  for (const pid of members) sendSignal(pid, "SIGCONT");
  await expect
    .poll(() => get("health/state/critical"), { interval: 250, timeout: 30_000 })
    .toMatchObject([{ Node: "s1" }]);
  expect(await health()).toEqual(before);
  expect(await get("kv/lock")).toMatchObject([{ Session: session }]);
  // The regular backup has waited for the store.
  await expect.poll(() => backup.stdout, { timeout: 30_000 }).toContain("saved");
});

test("the machine of a server is revoked only after the advised removal, and then writes nothing", async () => {
  const revoke = (name: string) => s2.tryRun(s2.heddle("node", "revoke", name));
  expect(revoke("s3")).toMatchObject({ status: 1, stderr: expect.stringContaining("DAEMON_NODE_IS_SERVER") });
  const [, advised = ""] = /switch it off and run `heddle (.*?)`/.exec(revoke("s1").stderr) ?? [];
  expect(advised).toBe("server forget s1");
  await expect
    .poll(() => s2.tryRun(s2.heddle(...advised.split(" "))), { interval: 500 })
    .toMatchObject({ status: 0 });
  await expect.poll(() => revoke("s1"), { interval: 500 }).toMatchObject({ status: 0 });
  await cluster.startAgent(s1);
  expect(s1.tryRun(s1.heddle("kv", "put", "revoked", "1")).status).not.toBe(0);
  expect(await cluster.http(s2, "GET", "/v1/kv/revoked")).toMatchObject({ status: 404 });

  const s3 = cluster.host("s3");
  const [, leave = ""] = /run `heddle (.*?)` there/.exec(revoke("s3").stderr) ?? [];
  await expect
    .poll(() => s3.tryRun(s3.heddle(...leave.split(" "))), { interval: 500 })
    .toMatchObject({ status: 0 });
  await expect.poll(() => revoke("s3"), { interval: 500 }).toMatchObject({ status: 0 });
  expect(s3.tryRun(s3.heddle("kv", "put", "revoked", "1")).status).not.toBe(0);
  expect(await cluster.http(s2, "GET", "/v1/kv/revoked")).toMatchObject({ status: 404 });
});

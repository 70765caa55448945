/** The production fabric around the loss of its quorum, and with a server that has lost its member of etcd. */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { sendSignal } from "../../base/process/index.ts";
import { waitFor } from "../lab/command.ts";
import { freeze } from "../lab/freeze.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { openProduction, type ProductionCluster } from "../lab/production-fabric.ts";

vi.setConfig({ testTimeout: 90_000, hookTimeout: 120_000 });

let cluster: ProductionCluster;

beforeAll(async () => {
  cluster = await openProduction({ hosts: { s1: 1, s2: 1, s3: 1 } });
});
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(() => cluster?.dispose());

const codesAt = (host: Host) => askApi<FabricStatus>(host, "status/fabric").problems.map(({ code }) => code);
const written = (host: Host) =>
  expect
    .poll(() => cluster.http(host, "PUT", "/v1/kv/drill", "1"), { interval: 100, timeout: 40_000 })
    .toMatchObject({ body: "true" });

test("the status fails from the loss of the quorum on, and drops its advice with the first write", async () => {
  const s1 = cluster.host("s1");
  await expect.poll(() => codesAt(s1), { interval: 500 }).toEqual([]);
  const members = ["s2", "s3"].map((name) => cluster.fabric.etcdPid(cluster.host(name)) as number);
  for (const pid of members) freeze(pid);
  await expect.poll(() => codesAt(s1), { interval: 100 }).not.toEqual([]);
  expect(s1.tryRun(s1.heddle("status", "--fabric")).status).toBe(1);
  await expect.poll(() => codesAt(s1), { interval: 500, timeout: 30_000 }).toContain("etcd-no-quorum");
  for (const pid of members) sendSignal(pid, "SIGCONT");
  for (const host of cluster.hosts) {
    await written(host);
    expect(codesAt(host), host.name).not.toContain("etcd-no-quorum");
  }
  await cluster.fabric.whole();
});

test("with a damaged record or a lost folder of its member, a server's agent uses the other servers", async () => {
  const s3 = cluster.host("s3");
  const folder = join(s3.dataDir, "etcd");
  const record = readFileSync(join(folder, "member.json"));
  await waitFor("the spare access", () => existsSync(join(s3.dataDir, "spare/servers.json")));
  const faults = {
    damaged: () => writeFileSync(join(folder, "member.json"), "{"),
    lost: () => renameSync(folder, `${folder}.lost`),
  };
  for (const [Name, inflict] of Object.entries(faults)) {
    await cluster.fabric.kill(s3);
    inflict();
    await cluster.startAgent(s3);
    await written(s3);
    await cluster.registered(s3, { Name, Address: "192.0.2.7" });
    await cluster.resolves(`${Name}.service.consul`, ["192.0.2.7"]);
    expect(s3.tryRun(s3.heddle("status")).stdout).toMatch(/^store +failed/m);
  }
  writeFileSync(join(`${folder}.lost`, "member.json"), record);
  renameSync(`${folder}.lost`, folder);
  await waitFor("the server", () => s3.tryRun(s3.heddle("status")).stdout.includes("at unix:"), 40_000);
  await cluster.fabric.whole();
  await expect.poll(() => codesAt(s3), { interval: 500 }).toEqual([]);
});

test("such a server can be forgotten as its status advises, and its node goes on working", async () => {
  const s1 = cluster.host("s1");
  const s3 = cluster.host("s3");
  await cluster.fabric.kill(s3);
  rmSync(join(s3.dataDir, "etcd"), { recursive: true });
  await cluster.startAgent(s3);
  await written(s3);
  const [, advised = ""] = /`heddle (server forget s3)`/.exec(s3.tryRun(s3.heddle("status")).stdout) ?? [];
  await expect
    .poll(() => s1.tryRun(s1.heddle(...advised.split(" "))), { interval: 1000 })
    .toMatchObject({ status: 0 });
  await written(s3);
});

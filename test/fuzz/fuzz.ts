/**
 * Runs a fuzzer against real processes, and then the main job. The fabric has a server and an agent on `h1`, and the
 * node `n1`, whose agent is stopped: fuzzers may use its certificate, and remove it.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../base/errors/index.ts";
import { Fabric } from "../lab/fabric.ts";
import { Lab } from "../lab/lab.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import type { FuzzOptions, FuzzReport } from "./cases.ts";
import type { Driver } from "./driver.ts";
import type { DriverOptions } from "./fuzzed-fabric.ts";
import { upstreamPort } from "./fuzzed-fabric.ts";
import { assertMainJob } from "./main-job.ts";

/** The cases of a long run, for each fuzzer. A case of `checks` has many checks, and one of `orders` all calls. */
export const longCounts = { checks: 200, dns: 100_000, grpc: 100_000, http: 100_000, orders: 10 } as const;
export type Fuzzer = keyof typeof longCounts;

const adminToken = "f0f0f0f0-0000-4000-8000-000000000001";
const driverMs = 24 * 3600_000;
const logCharsMax = 8000;

export async function fuzz(name: Fuzzer, options: FuzzOptions): Promise<FuzzReport> {
  // With ACLs, nearly every mutated request would end at its token.
  const cluster = await openFabric(name === "orders");
  try {
    const report =
      name === "orders"
        ? await (await import("./orders.ts")).callInRandomOrders(cluster, options)
        : await drive(cluster, name, options);
    const broken = await assertMainJob(cluster).then(
      () => [],
      (error: unknown) => [
        `the main job fails: ${messageOf(error)}\n${cluster.fabric.logs().slice(-logCharsMax)}`,
      ],
    );
    return { ...report, failures: [...report.failures, ...broken] };
  } finally {
    await cluster.dispose();
  }
}

async function openFabric(hasAcl: boolean): Promise<TestCluster> {
  const lab = new Lab();
  const tokenFile = join(lab.directory, "admin.token");
  writeFileSync(tokenFile, adminToken);
  const spec = {
    lab,
    hosts: { h1: 1, n1: 1 },
    server: hasAcl ? ["--acl", "deny", "--acl-initial-token-file", tokenFile] : [],
    agent: () => ["--no-docker", "--enable-scripts", "--upstream", `127.0.0.1:${upstreamPort}`],
  };
  const cluster = await TestCluster.openWith(spec, (first) => {
    first.token = hasAcl ? adminToken : undefined;
    return new Fabric(first, first.token);
  });
  await cluster.fabric.agent(cluster.host("n1")).stop();
  if (hasAcl) {
    const anonymous = "/v1/acl/token/00000000-0000-0000-0000-000000000002";
    await cluster.http(cluster.host("h1"), "PUT", anonymous, {
      TemplatedPolicies: [{ TemplateName: "builtin/dns" }],
    });
  }
  return cluster;
}

/** Runs the fuzzer as a process on `h1`, where the fabric's listeners and the fuzzer's mocks share the loopback. */
async function drive(cluster: TestCluster, name: Driver, options: FuzzOptions): Promise<FuzzReport> {
  const host = cluster.host("h1");
  const given: DriverOptions = {
    ...options,
    serverAddress: host.address,
    serverPid: cluster.fabric.server.pid,
    agentPid: cluster.fabric.agent(host).pid,
    nodeDirectory: cluster.host("n1").dataDir,
    directory: cluster.lab.directory,
  };
  const command = [process.execPath, join(import.meta.dirname, "driver.ts"), name, JSON.stringify(given)];
  const { status, stdout, stderr } = await host.runAsync(command, { timeoutMs: driverMs });
  if (status !== 0) throw new Error(`fuzz ${name}: ${stderr}\n${cluster.fabric.logs().slice(-logCharsMax)}`);
  return JSON.parse(stdout) as FuzzReport;
}

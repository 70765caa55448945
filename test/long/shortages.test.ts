/** A process that runs out of a resource names the cause in `heddle status` and in its log, and recovers by itself. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import type { ProcessStatus } from "../../api/index.ts";
import { shrinkLimits } from "../../daemon/agent/memory/idle-shrinker.ts";
import { SqliteStore } from "../../store/index.ts";
import { run, tryRun, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { requireSandbox } from "../world.ts";

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const disks = { server: "", agent: "" };
const ofServer = ["--http", "http://127.0.0.1:8510"];
let cluster: TestCluster;
let host: Host;

beforeAll(async () => {
  requireSandbox();
  for (const name of ["server", "agent"] as const) {
    disks[name] = mkdtempSync(join(tmpdir(), "heddle-shortage-"));
    run(["mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", disks[name]]);
  }
  const journal = await SqliteStore.open(join(disks.agent, "agent.sqlite"));
  const deep = `{"node":"h1","id":"deep","name":"deep","proxy":{"Config":${"[".repeat(3000)}${"]".repeat(3000)}}}`;
  await journal.txn({
    success: [{ op: "put", key: "registration/services/deep", value: Buffer.from(deep) }],
  });
  await journal.close();
  cluster = await TestCluster.open({
    hosts: { h1: 1 },
    server: ["--store", `sqlite:${join(disks.server, "store.sqlite")}`],
    agent: () => ["--data-dir", disks.agent, "--no-docker"],
  });
  host = cluster.host("h1");
});
afterAll(async () => {
  await cluster?.dispose();
  for (const directory of Object.values(disks).filter((path) => path !== "")) {
    run(["umount", "-l", directory]);
    rmSync(directory, { recursive: true });
  }
});

/** Returns the summary of a component that is not ok. */
function problem(component: string, ...options: readonly string[]): string | undefined {
  const { components } = cluster.fabric.ask(host, "status", ...options) as ProcessStatus;
  return components.find(({ name, state }) => name === component && state !== "ok")?.summary;
}

async function whileFull(disk: string, action: () => Promise<void>): Promise<void> {
  tryRun(["dd", "if=/dev/zero", `of=${disk}/ballast`, "bs=1M", "count=9"]);
  await action().finally(() => rmSync(`${disk}/ballast`));
}

test("a journal entry that cannot be sent is reported, and blocks no other service", async () => {
  await cluster.registered(host, { Name: "web", Address: "192.0.2.1" });
  await cluster.resolves("web.service.consul", ["192.0.2.1"]);
  expect(problem("registrations")).toContain('service "deep"');
  expect(cluster.fabric.agent(host).stderr).toContain("nested too deeply");
  expect((await cluster.http(host, "PUT", "/v1/agent/service/deregister/deep")).status).toBe(200);
  expect(problem("registrations")).toBeUndefined();
});

test("a server's full disk is reported by the server, and by the agent whose registration waits", async () => {
  await whileFull(disks.server, async () => {
    await cluster.registered(host, { Name: "db", Address: "192.0.2.2" });
    expect(await waitFor("the agent's report", () => problem("catalog-sync"))).toMatch(/disk.*full/);
    expect(problem("store", ...ofServer)).toMatch(/disk.*full/);
    expect(cluster.fabric.agent(host).stderr).toMatch(/store\.sqlite: the disk/);
    expect(cluster.fabric.server.stderr.match(/full.*the store refuses writes/g)).toHaveLength(1);
  });
  await waitFor("both to recover", () => !problem("store", ...ofServer) && !problem("catalog-sync"));
  await cluster.resolves("db.service.consul", ["192.0.2.2"]);
});

test("an agent's full disk is reported", async () => {
  await whileFull(disks.agent, async () => {
    await expect(cluster.attach(host)).rejects.toThrow("full");
    expect(problem("journal")).toMatch(/disk.*full/);
    expect(cluster.fabric.agent(host).stderr).toMatch(/full.*the journal refuses writes/);
  });
  await waitFor("the journal to recover", () => !problem("journal"));
});

test("both processes report a lack of file descriptors, and outlive it", async () => {
  const programs = [cluster.fabric.agent(host), cluster.fabric.server];
  for (const { pid } of programs) run(["prlimit", `--pid=${pid}`, "--nofile=100:"]);
  const clients = [8500, 8510].map((port) => {
    const idle = `for i in {1..150}; do exec {fd}<>/dev/tcp/127.0.0.1/${port}; done; exec sleep 120`;
    return host.start(["bash", "-c", idle]);
  });
  await waitFor("the logs", () => programs.every(({ stderr }) => stderr.includes("DAEMON_NO_DESCRIPTORS")));
  // The periodic work must meet the shortage, also the agent's rare look at its memory.
  await sleep(shrinkLimits.shrinkGapMs + 2 * shrinkLimits.quietMs);
  for (const { stderr } of programs) expect(stderr).not.toMatch(/^Node\.js v/m);
  const { stdout, stderr } = host.tryRun(host.heddle("status"));
  expect(stdout + stderr).toContain("too many open files");
  for (const client of clients) await client.killHard();
  for (const options of [[], ofServer])
    expect(await waitFor("the status", () => problem("descriptors", ...options))).toContain(
      "too many open files",
    );
  await cluster.attach(host);
});

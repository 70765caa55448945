/**
 * Tests full and read-only disks, using small file systems under a server's store and an agent's journal.
 * Writes fail with a clear error, acknowledged data survives, and containers stay connected. Once space is
 * freed, everything recovers without a restart.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { reaches } from "../e2e/conditions.ts";
import { run, tryRun, waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { requireSandbox } from "../world.ts";

const timeoutMs = 120_000;
const conf = JSON.stringify({ cniVersion: "1.1.0", name: "demo", type: "heddle", network: "demo" });

let serverDisk = "";
let agentDisk = "";
let cluster: TestCluster;
let h1: Host;
let h2: Host;

function smallDisk(): string {
  const directory = mkdtempSync(join(tmpdir(), "heddle-disk-"));
  run(["mount", "-t", "tmpfs", "-o", "size=6m", "tmpfs", directory]);
  return directory;
}

/** Fills the disk. Returns a function that frees the space. */
function fill(directory: string): () => void {
  const ballast = join(directory, "ballast");
  // Writes until it fails, because the free space changes while Heddle runs.
  const { stderr } = tryRun(["dd", "if=/dev/zero", `of=${ballast}`, "bs=1M", "count=7"], {
    env: { LC_ALL: "C" },
  });
  expect(stderr).toContain("No space left");
  return () => rmSync(ballast);
}

const serverStore = () => ["--store", `sqlite:${join(serverDisk, "store.sqlite")}`];

beforeAll(async () => {
  requireSandbox();
  serverDisk = smallDisk();
  agentDisk = smallDisk();
  cluster = await TestCluster.open({
    hosts: { h1: 1, h2: 2 },
    server: serverStore(),
    agent: ({ name }) => (name === "h2" ? ["--data-dir", agentDisk] : []),
  });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
}, timeoutMs);
afterAll(async () => {
  await cluster?.dispose();
  for (const directory of [serverDisk, agentDisk]) {
    if (directory === "") continue;
    run(["umount", "-l", directory]);
    rmSync(directory, { recursive: true, force: true });
  }
});

/** ADD as a runtime calls it: the address, or why there is none. */
async function add(host: Host): Promise<{ readonly status: number; readonly text: string }> {
  const { containerId, netns } = cluster.container(host).attachment;
  const variables = {
    CNI_COMMAND: "ADD",
    CNI_CONTAINERID: containerId,
    CNI_NETNS: netns,
    CNI_IFNAME: "eth0",
  };
  const { status, stdout } = await cluster.cni(host).run("heddle", variables, conf);
  return { status: status ?? -1, text: stdout };
}

async function leases(host: Host): Promise<readonly string[]> {
  const { body } = await cluster.http(host, "GET", "/v1/heddle/leases");
  return (JSON.parse(body) as { ip: string }[]).map(({ ip }) => ip).toSorted();
}

describe("an agent on a full disk", () => {
  test("refuses ADD with a clear error, keeps containers connected, and recovers when space is freed", {
    timeout: timeoutMs,
  }, async () => {
    const left = await cluster.attach(h1);
    const right = await cluster.attach(h2);
    const ends = await cluster.attach(h2);
    await reaches(left, right);
    await waitFor("the node's own address", async () =>
      (await cluster.http(h2, "GET", "/v1/heddle/leases")).body.includes("heddle:node"),
    );
    const free = fill(agentDisk);
    let refused = { status: 0, text: "" };
    // Allocations succeed as long as the journal file has room.
    for (let tries = 0; refused.status === 0 && tries < 200; tries++) refused = await add(h2);
    expect(refused.status).not.toBe(0);
    expect(JSON.parse(refused.text)).toMatchObject({ msg: expect.stringMatching(/journal|disk|store/) });
    expect(left.container.run(["ping", "-c3", "-W3", right.ipv4])).toContain("3 received");
    await expect(cluster.cni(h2).status()).rejects.toMatchObject({ code: 50 });
    expect(cluster.fabric.component(h2, "cni")).toMatchObject({ state: "degraded" });
    await cluster.cni(h2).del(ends.container.attachment);
    expect(ends.container.run(["ip", "-o", "link"])).not.toContain("eth0");
    const leased = await leases(h2);
    expect(new Set(leased).size).toBe(leased.length);
    free();
    const again = await add(h2);
    expect([again.status, again.text]).toEqual([0, expect.stringContaining("10.90.")]);
    await cluster.cni(h2).status();
    await waitFor("the address of the container that ended to be free", async () => {
      return !(await leases(h2)).includes(ends.ipv4) || undefined;
    });
    const before = await leases(h2);
    const stays = leased.filter(
      (ip) => !ends.result.ips?.some(({ address }) => address.startsWith(`${ip}/`)),
    );
    expect(before).toEqual(expect.arrayContaining(stays));
    await cluster.fabric.agent(h2).killHard();
    await cluster.startAgent(h2);
    expect(await leases(h2)).toEqual(before);
    await cluster.cni(h2).check(right.container.attachment);
  });
});

describe("a server on a full disk", () => {
  test("refuses writes, answers reads, and has everything that it acknowledged", {
    timeout: timeoutMs,
  }, async () => {
    expect((await cluster.http(h1, "PUT", "/v1/kv/before", "1")).status).toBe(200);
    const free = fill(serverDisk);
    const value = "x".repeat(100_000);
    const acknowledged = ["before"];
    let refused = { status: 200, body: "" };
    for (let at = 0; at < 200; at++) {
      refused = await cluster.http(h1, "PUT", `/v1/kv/k/${at}`, value);
      if (refused.status !== 200) break;
      acknowledged.push(`k/${at}`);
    }
    expect([refused.status, refused.body]).toEqual([500, expect.stringContaining("full")]);
    expect(JSON.parse((await cluster.http(h1, "GET", "/v1/kv/?keys")).body)).toEqual(acknowledged.toSorted());
    free();
    expect((await cluster.http(h1, "PUT", "/v1/kv/later", "1")).status).toBe(200);
    await cluster.fabric.server.killHard();
    await cluster.fabric.startServer(...serverStore());
    const keys = await waitFor(
      "the agent to be back at its server",
      async () => {
        const { status, body } = await cluster.http(h1, "GET", "/v1/kv/?keys");
        return status === 200 ? (JSON.parse(body) as string[]) : undefined;
      },
      60_000,
    );
    expect(keys).toEqual([...acknowledged, "later"].toSorted());
  });

  test("does not start where it cannot write, says so, and starts when it can", {
    timeout: timeoutMs,
  }, async () => {
    await cluster.fabric.server.killHard();
    run(["mount", "-o", "remount,ro", serverDisk]);
    await expect(cluster.fabric.startServer(...serverStore())).rejects.toThrow(
      /store\.sqlite.*\[STORE_|\bSTORE_/s,
    );
    run(["mount", "-o", "remount,rw", serverDisk]);
    await cluster.fabric.startServer(...serverStore());
  });
});

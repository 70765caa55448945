/**
 * The fast path as it runs on Linux up to 6.18, which refuses BPF_F_ADJ_ROOM_DECAP_L4_UDP. The agents of this file load an
 * object in which a flag that no kernel knows takes the place of that one.
 */
import { globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run, waitFor } from "../lab/command.ts";
import { Datagrams } from "../lab/datagrams.ts";
import { type Member, TestCluster } from "../lab/test-cluster.ts";
import { projectRoot } from "../rules/source-files.ts";

const transfer = [process.execPath, join(projectRoot, "test/lab/transfer.ts")];
const folder = mkdtempSync(join(tmpdir(), "heddle-older-kernel-"));
const datagrams = new Datagrams();
let cluster: TestCluster;
let client: Member;
let server: Member;

beforeAll(async () => {
  const object = join(folder, "flow-cache.o");
  run([
    "sh",
    join(projectRoot, "features/fast-path/kernel/bpf/generate"),
    object,
    "-DDECAP_L4_UDP=(1 << 30)",
  ]);
  // Each test file has its own mounts. A newer file would make the bundle count as outdated.
  run(["touch", "-r", join(projectRoot, "features/fast-path/kernel/flow-cache.o"), object]);
  for (const path of globSync("{dist,overlay}/**/flow-cache.o", { cwd: projectRoot }))
    run(["mount", "--bind", object, join(projectRoot, path)]);
  cluster = await TestCluster.open({ hosts: { h1: 1, far: 2 }, agent: () => ["--fast-path"] });
  client = await cluster.attach(cluster.host("h1"));
  server = await cluster.attach(cluster.host("far"));
});

afterAll(async () => {
  datagrams.close();
  await cluster?.dispose();
  rmSync(folder, { recursive: true });
});

async function hits(): Promise<number> {
  const { body } = await cluster.http(server.host, "GET", "/v1/agent/metrics?format=prometheus");
  return Number(/^heddle_fast_path_hits_total (\d+)/m.exec(body)?.[1]);
}

test("segmented UDP of a cached flow arrives over VXLAN", async () => {
  const port = 4433;
  const segmentBytes = 1200;
  const segments = 10;
  datagrams.listen(server.container, port);
  const bytes = segmentBytes * segments;
  using sender = datagrams.sender({ from: client.container, to: server.ipv4, port, bytes, segmentBytes });
  await waitFor("an answer", () => {
    sender.send();
    return sender.isAnswered();
  });
  // Linux offers one packet in 32 to the cache, so the flow is cached long before the end.
  for (let round = 0; round < 300; round++) {
    const before = datagrams.arrivalCount;
    sender.send();
    await waitFor(
      `the datagrams of round ${round}`,
      () => datagrams.arrivalCount >= before + segments,
      20_000,
    );
  }
  await expect.poll(hits).toBeGreaterThan(1000);
});

test("a TCP stream over VXLAN still takes the fast path", async () => {
  const echo = server.container.start([...transfer, "serve", "8080"]);
  await waitFor("the echo server", () => echo.stdout.includes("ready"));
  const before = await hits();
  const { stdout } = await client.container.runAsync([...transfer, "once", server.ipv4, "8080"]);
  expect(stdout).toBe("ok\n");
  await expect.poll(hits).toBeGreaterThan(before + 2200);
});

/** containerd 2 sends STATUS to the plugin if the list allows it, and the kubelet takes the answer for the readiness of the node. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { compiledContainerd } from "../lab/compiled-runtimes.ts";
import { Containerd } from "../lab/containerd.ts";
import type { Host } from "../lab/host.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { projectRoot } from "../rules/source-files.ts";

let cluster: TestCluster;
let h1: Host;
let containerd: Containerd;

/** Installs the plugin with the arguments of the manifest. */
function install(...more: readonly string[]): void {
  const manifest = readFileSync(join(projectRoot, "examples/kubernetes/heddle.yaml"), "utf8");
  const words = /args: \[(cni, install.*)\]/.exec(manifest)?.[1]?.split(", ") ?? [];
  h1.run(h1.heddle(...words, "--bin-dir", h1.binDir, "--conf-dir", h1.confDir, ...more));
}

const readiness = async () => (await containerd.cri.status()).find(({ type }) => type === "NetworkReady");

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1 } });
  h1 = cluster.host("h1");
  cluster.fabric.ask(h1, "network", "create", "pods", "--pool", "10.244.0.0/30");
  install();
  containerd = await Containerd.start(h1, join(compiledContainerd.path, "containerd"));
});
afterAll(async () => {
  await containerd?.dispose();
  await cluster?.dispose();
});

test("a full pool refuses new pods, and leaves the node ready", async () => {
  const pods = cluster.cniWith(h1, { type: "heddle", network: "pods" });
  const add = () => pods.add(cluster.container(h1).attachment);
  await add();
  await add();
  await expect(add()).rejects.toMatchObject({ code: 101 });
  expect(await readiness()).toMatchObject({ ok: true });
});

test("with --with-status, containerd reports the full pool", async () => {
  install("--with-status");
  await expect
    .poll(readiness)
    .toMatchObject({ ok: false, message: expect.stringContaining("10.244.0.0/30") });
});

test("a new installation makes the node ready, also without an agent", async () => {
  await cluster.fabric.dispose();
  install();
  await expect.poll(readiness).toMatchObject({ ok: true });
});

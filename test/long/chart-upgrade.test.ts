/** docs/guides/kubernetes.md#upgrade and #remove in a real cluster, from the chart and the image of the previous release. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { version } from "../../daemon/index.ts";
import { run } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";
import { Cluster } from "../lab/kubernetes/cluster.ts";
import { eventually } from "../lab/kubernetes/eventually.ts";
import { buildHeddleImage } from "../lab/kubernetes/images.ts";
import { Pod } from "../lab/kubernetes/pod.ts";
import { helmCommand, Release } from "../lab/kubernetes/release.ts";
import { Lab } from "../lab/lab.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { builtRelease, previous } from "../lab/releases.ts";
import { chartPath } from "../reference/manifests.ts";

test("helm upgrade, helm rollback, the finish and a reinstallation lose no packet and no data", async () => {
  const lab = new Lab();
  const cluster = await Cluster.start(lab);
  onTestFinished(async () => {
    await cluster.dispose();
    await lab.dispose();
  });
  const release = new Release(cluster);
  const { host } = cluster.node("node1");
  const helm = (...args: readonly string[]) => host.run(helmCommand(cluster.api, ...args));
  const heddle = (...args: readonly string[]) => release.heddle("node1", ...args);
  const allRun = (each: string) =>
    eventually(`all pods to run ${each}`, () => {
      const nodes: { version: string; alive: boolean }[] = JSON.parse(heddle("node", "ls", "--json"));
      expect(nodes).toMatchObject([1, 2].map(() => ({ version: each, alive: true })));
      expect(heddle("version")).toContain(each);
    });

  const { path } = builtRelease(previous);
  await cluster.loadImage(
    buildHeddleImage(lab.directory, path, [`docker.io/library/heddle:${previous.version}`]),
  );
  helm("install", "heddle", join(path, "examples/kubernetes/chart"));
  await allRun(previous.version);
  const client = new Pod(cluster, "client", { node: "node1" });
  const target = new Pod(cluster, "target", { node: "node2" });
  await Promise.all([client.ready(), target.ready()]);
  heddle("kv", "put", "kept", "green");
  const pings = new PingStream("client to target", client, target.address);
  await pings.flows();

  helm("upgrade", "heddle", chartPath, "--reset-then-reuse-values");
  await allRun(version);
  helm("rollback", "heddle");
  await allRun(previous.version);
  helm("upgrade", "heddle", chartPath, "--reset-then-reuse-values");
  await allRun(version);

  const backup = join(lab.directory, "heddle.backup");
  const kubectl = cluster.api.kubectlCommand("-n", "kube-system", "exec", "svc/heddle-server", "--");
  run([
    "sh",
    "-c",
    `"$@" >${backup}`,
    "sh",
    ...kubectl,
    "heddle",
    "upgrade",
    "finish",
    "--yes",
    "--backup",
    "-",
  ]);
  expect(run(heddleCommand("snapshot", "inspect", backup))).toContain("complete store");
  expect(run([...kubectl, "sh", "-c", "echo /var/lib/heddle/before-*"])).toMatch(/\d+Z\.backup/);
  await eventually("a healthy fabric", () => heddle("status", "--fabric"));
  expect(await release.key("node1", "kept")).toBe("green");
  const read = ["curl", "-s", "--noproxy", "*", "127.0.0.1:8500/v1/kv/kept?raw"];
  expect(host.run(read), "the release keeps its ACLs off").toBe("green");

  const inBackups = (line: string) =>
    release.kubectl("exec", "heddle-server-0", "-c", "backup", "--", "sh", "-c", line);
  const hourly = () => inBackups("for file in `cat .order`; do heddle snapshot inspect $file; done");
  await eventually("the hourly backup", () => expect(hourly()).toContain("complete store"));

  const refused = await host.runAsync(helmCommand(cluster.api, "uninstall", "heddle"));
  expect(refused).toMatchObject({ status: 1, stderr: expect.stringContaining("default/client") });
  helm("rollback", "heddle", String(JSON.parse(helm("history", "heddle", "-o", "json")).at(-1).revision));
  helm("upgrade", "heddle", chartPath, "--reset-then-reuse-values");

  const reinstall = async (...flags: readonly string[]) => {
    const removal = helmCommand(cluster.api, "uninstall", "heddle", "--wait", ...flags);
    const { status, stderr } = await host.runAsync(removal, { timeoutMs: 300_000 });
    expect(status, stderr).toBe(0);
    helm("install", "heddle", chartPath);
    await allRun(version);
    expect(await release.key("node1", "kept")).toBe("green");
    expect(hourly()).toContain("complete store");
  };
  await reinstall("--no-hooks");
  await pings.flows();
  await pings.stop();
  expect(pings.missing).toEqual([]);

  release.kubectl("delete", "deployment", "coredns", "--cascade=foreground");
  cluster.api.kubectl("delete", "pod", "client", "target", "--grace-period=1");
  await reinstall();
  const first = new Pod(cluster, "first", { node: "node1" });
  const second = new Pod(cluster, "second", { node: "node2" });
  await Promise.all([first.ready(), second.ready()]);
  const later = new PingStream("first to second", first, second.address);
  await later.flows();
  await later.stop();
  await eventually("a healthy fabric", () => heddle("status", "--fabric"));
}, 900_000);

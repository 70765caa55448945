/** Changes of the policies of the operator and of a tenant, who each have a container on h1. */
import { writeFileSync } from "node:fs";
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { waitFor } from "../lab/command.ts";
import { GuardedFabric } from "../lab/guarded-fabric.ts";
import type { Host } from "../lab/host.ts";
import { apiCommand, askApi } from "../lab/local-api.ts";
import { TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
let h1: Host;

beforeAll(async () => {
  const spec = { hosts: { h1: 1, h2: 1 }, pools: ["10.90.0.0/16"], agent: () => ["--no-docker"] };
  cluster = await TestCluster.openWith(spec, (first) => new GuardedFabric(first));
  h1 = cluster.host("h1");
  askApi(h1, "tenants", {
    prefer: "server",
    body: { name: "team", network: { pools: [{ cidr: "10.91.0.0/16" }] } },
  });
  const folders = ["--bin-dir", h1.binDir, "--conf-dir", `${h1.confDir}/team`];
  await cluster.settled();
  cluster.fabric.ask(h1, "cni", "install", "--network", "team", ...folders);
  await new CniRuntime({ binDirs: [h1.binDir], conf: `${h1.confDir}/team`, enter: h1.enter }).add(
    cluster.container(h1).attachment,
  );
  await cluster.attach(h1);
}, 180_000);
beforeEach(() => onTestFailed(() => void process.stderr.write(cluster.fabric.logs().slice(-8000))));
afterAll(() => cluster?.dispose());

function policy(namespace: string, rule: object) {
  const head = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
  return { ...head, metadata: { name: "all", namespace }, spec: { podSelector: {}, ingress: [rule] } };
}

async function post(one: object): Promise<void> {
  const command = apiCommand(h1, "policies", { prefer: "server", body: [one] });
  expect(await h1.runAsync(command)).toMatchObject({ status: 0 });
}

/** The chain of each restricted container. */
const verdicts = () => h1.tryRun(["nft", "list map inet heddle_policy ingress4"]).stdout;

test("a tenant's selector that waits for a node delays neither the operator's policy nor its container", async () => {
  const silent = cluster.fabric.agent(cluster.host("h2"));
  const posts: Promise<void>[] = [];
  silent.kill("SIGSTOP");
  try {
    posts.push(post(policy("team", { from: [{ podSelector: { matchLabels: { app: "web" } } }] })));
    await waitFor("the selector", () =>
      cluster.fabric.component(h1, "policies")?.summary.includes("rules wait"),
    );
    posts.push(post(policy("demo", { ports: [{ port: 80 }] })));
    await waitFor("the operator's policy", () => verdicts().includes("10.90."));
    const { ipv4 } = await cluster.attach(h1);
    expect(verdicts()).toContain(`${ipv4} : jump e_`);
    expect(verdicts()).not.toContain("10.91.");
  } finally {
    silent.kill("SIGCONT");
  }
  await Promise.all(posts);
  await allApplied(h1);
  expect(verdicts()).toContain("10.91.");
});

test("a large change of both owners gives all their containers the new rules at once", async () => {
  const from = Array.from({ length: 3500 }, (_, i) => ({
    ipBlock: { cidr: `20.${i >> 7}.${(i & 127) * 2}.0/24` },
  }));
  const ports = Array.from({ length: 1000 }, (_, i) => ({ port: 1000 + 2 * i }));
  const monitor = h1.start(["stdbuf", "-oL", "nft", "monitor"]);
  await waitFor("the monitor", () => {
    h1.run(["nft", "add table ip marker; delete table ip marker"]);
    return monitor.stdout.includes("marker");
  });
  const file = `${h1.dataDir}/policies.json`;
  const items = [policy("team", { from, ports }), policy("demo", { ports: [{ port: 81 }] })];
  writeFileSync(file, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  cluster.fabric.ask(h1, "policy", "apply", file);
  await allApplied(h1);
  const switches = () =>
    monitor.stdout
      .split("# new generation")
      .filter((text) => text.includes("add element inet heddle_policy ingress4"));
  await waitFor("the switch", () => /ingress4 \{ 10\.91\..*# new generation/s.test(monitor.stdout));
  expect(switches().map((text) => text.match(/add element \S+ \S+ ingress4 \{ 10\.9\d/g)?.length)).toEqual([
    3,
  ]);
});

/**
 * The CPU time that a server and an agent spend on one edit of a policy and on one start of a container, among 50 and 500
 * policies. Each policy has a selector of its own, and selects one of the node's containers.
 */
import { apiCommand } from "../lab/local-api.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { type BenchRow, benchRow } from "./result.ts";
import { cpuMs, idle } from "./scale/daemon.ts";

const containers = 10;
const repeats = 15;

export async function measurePolicyGrowth(): Promise<readonly BenchRow[]> {
  await using cleanup = new AsyncDisposableStack();
  const cluster = await TestCluster.open({ hosts: { h1: 1 }, agent: () => ["--no-docker"] });
  cleanup.defer(() => cluster.dispose());
  const host = cluster.host("h1");
  const pids = [cluster.fabric.server.pid, cluster.fabric.agent(host).pid];
  const post = (...body: readonly object[]) =>
    host.run(apiCommand(host, "policies", { prefer: "server", body }));
  /** Returns the time of each round, for the server and for the agent. */
  const costs = async <T>(inputs: readonly T[], change: (input: T) => unknown) => {
    const rounds: number[][] = [];
    for (const input of inputs) {
      const before = pids.map(cpuMs);
      await change(input);
      await Promise.all(pids.map(idle));
      rounds.push(pids.map((pid, i) => cpuMs(pid) - (before[i] ?? 0)));
    }
    return pids.map((_, i) => rounds.map((each) => each[i] ?? Number.NaN));
  };
  const among = async (count: number) => {
    for (let first = 0; first < count; first += 50)
      post(...Array.from({ length: 50 }, (_, i) => policy(first + i, 80)));
    await cluster.settled();
    await Promise.all(pids.map(idle));
    const edits = Array.from({ length: repeats }, (_, i) => policy(1, 81 + i));
    const edit = await costs(edits, post);
    const started = Array.from({ length: repeats }, () => ({
      ...cluster.container(host).attachment,
      args: "app=a1",
    }));
    const start = await costs(started, (each) => cluster.cni(host).add(each));
    for (const each of started) await cluster.cni(host).del(each);
    return { edit, start };
  };
  for (let i = 0; i < containers; i++) await cluster.attach(host, `app=a${i}`);
  // The first round warms the code up.
  await among(50);
  const few = await among(50);
  const many = await among(500);
  return (["edit", "start"] as const).flatMap((kind) =>
    ["server", "agent"].map((role, i) =>
      benchRow({
        metric: `${role}_${kind}_among_500_cpu_ms`,
        heddle: many[kind][i] ?? [],
        peers: { among_50: few[kind][i] ?? [] },
      }),
    ),
  );
}

function policy(i: number, port: number): object {
  const app = (name: string) => ({ podSelector: { matchLabels: { app: name } } });
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: `p${i}`, namespace: "demo" },
    spec: { ...app(`a${i % containers}`), ingress: [{ from: [app(`client${i}`)], ports: [{ port }] }] },
  };
}

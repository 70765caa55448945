/**
 * The cost of `heddle flows` while nobody watches, beside release 0.3.0, which records nothing. Both fabrics exist at the
 * same time and take turns. Each has a policy that admits one container of the other host and refuses another.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "../lab/command.ts";
import { current, MixedFabric, type Release, type Workload } from "../lab/mixed-fabric.ts";
import { buildEarlierReleases, earlierReleases } from "../lab/releases.ts";
import { sideOf } from "./path.ts";
import { type BenchResult, benchRow, machine } from "./result.ts";

const floodProgram = [process.execPath, join(import.meta.dirname, "../lab/flood.ts")];
const policy = `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: db, namespace: bench},
  spec: {podSelector: {matchLabels: {app: db}}, ingress: [{from: [{podSelector: {matchLabels: {app: web}}}]}]}}`;
const apiLoad = `const { load } = await import("${import.meta.resolve("./http-load.ts")}");
  const spec = { port: 8500, connections: 4, seconds: 1, method: "GET", path: "/v1/agent/services", keys: 1 };
  const result = await load(spec);
  console.log(result.failures === 0 ? result : "requests failed");`;
/** The least share of the previous release's figure. */
const budgets = {
  stream_gbit_per_s: 0.99,
  first_packets_per_cpu_s: 0.99,
  dns_in_flood_queries_per_s: 0.95,
  api_in_flood_requests_per_s: 0.95,
} as const;

type Figures = Record<keyof typeof budgets, number>;

export async function measureFlowLog(rounds: number): Promise<BenchResult> {
  if (!Number.isInteger(rounds) || rounds < 1) throw new Error("--rounds: expected a positive whole number");
  buildEarlierReleases();
  const cleanup = new AsyncDisposableStack();
  try {
    const ours = await openSide(current, cleanup);
    const theirs = await openSide(earlierReleases.previous, cleanup);
    for (let round = 0; round < rounds; round++)
      for (const side of round % 2 === 0 ? [ours, theirs] : [theirs, ours])
        side.rounds.push(await side.measure());
    const rows = Object.entries(budgets).map(([metric, budget]) => {
      const of = (side: typeof ours) => side.rounds.map((figures) => figures[metric as keyof Figures]);
      const peers = { [earlierReleases.previous.version]: of(theirs) };
      return benchRow({ metric, heddle: of(ours), peers, budget, bound: "at least" });
    });
    return { bench: "flow-log", machine: machine(), rows };
  } finally {
    await cleanup.disposeAsync();
  }
}

async function openSide(release: Release, cleanup: AsyncDisposableStack) {
  const fabric = new MixedFabric(release);
  cleanup.defer(() => fabric.dispose());
  await fabric.startServers();
  for (const agent of fabric.agents) await fabric.start(agent);
  const host = fabric.host("h1");
  const policyFile = join(host.dataDir, "policy.yaml");
  const queries = join(host.dataDir, "queries");
  writeFileSync(policyFile, policy);
  writeFileSync(queries, "h1.node.consul A\n");
  fabric.heddle("h1", "network", "create", "bench", "--pool", "10.60.0.0/16", "--backend", "direct");
  fabric.heddle("h1", "policy", "apply", policyFile);
  await waitFor("the policy", () => host.run(["nft", "list", "tables"]).includes("heddle_policy"));
  const db = await fabric.attach("h1", "bench", "app=db");
  const web = await fabric.attach("h2", "bench", "app=web");
  const guest = await fabric.attach("h2", "bench", "app=guest");
  const [address = ""] = db.addresses;
  const stream = await sideOf({ sender: web.container, receiver: db.container, address });
  /** No packet is answered, so each one passes all rules for a new connection. */
  const flood = ({ container }: Workload, seconds: number, ports: number) =>
    container.start([...floodProgram, address, "10000", "100000000", `${seconds}`, `${ports}`]);
  const rate = async (command: readonly string[], label: string) => {
    const { stdout, stderr } = await host.runAsync(command);
    const [, figure] = new RegExp(`${label}:\\s+([\\d.]+)`).exec(stdout) ?? [];
    if (figure === undefined) throw new Error(`${command[0]} printed no "${label}":\n${stdout}${stderr}`);
    return Number(figure);
  };

  const measure = async (): Promise<Figures> => {
    const sample = await stream.transfer(256);
    stream.samples.push(sample);
    const admitted = flood(web, 1, 1);
    await admitted.ended;
    const [packets = 0, cpuSeconds = 0] = admitted.stdout.split(" ").map(Number);
    const refused = flood(guest, 10, 1000);
    const dnsperf = ["dnsperf", "-s", "127.0.0.1", "-p", "8600", "-d", queries, "-l", "1"];
    const figures = {
      stream_gbit_per_s: sample.gbitPerSecond,
      first_packets_per_cpu_s: packets / cpuSeconds,
      dns_in_flood_queries_per_s: await rate(dnsperf, "Queries per second"),
      api_in_flood_requests_per_s: await rate([process.execPath, "--eval", apiLoad], "perSecond"),
    };
    await refused.killHard();
    return figures;
  };
  return { measure, rounds: [] as Figures[] };
}

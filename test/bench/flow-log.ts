/**
 * The cost of `heddle flows` while nobody watches, beside release 0.3.0, which records nothing.
 * A policy admits one container of the other host and refuses another.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "../lab/command.ts";
import { current, MixedFabric, type Release } from "../lab/mixed-fabric.ts";
import { earlierRelease } from "../lab/releases.ts";
import { type Rates, startPacketSender } from "./packet-sender.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

const earlier = earlierRelease("0.3.0");
const floodProgram = [process.execPath, join(import.meta.dirname, "../lab/flood.ts")];
const policy = `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: db, namespace: bench},
  spec: {podSelector: {matchLabels: {app: db}}, ingress: [{from: [{podSelector: {matchLabels: {app: web}}}]}]}}`;
const apiLoad = `const { load } = await import("${import.meta.resolve("./http-load.ts")}");
  const spec = { port: 8500, connections: 4, seconds: 1, method: "GET", path: "/v1/agent/services", keys: 1 };
  const result = await load(spec);
  console.log(result.failures === 0 ? result : "requests failed");`;
/** The least share of the figure of 0.3.0, the last release without a flow log. */
const budgets = { packets: 0.99, inFlood: 0.95 } as const;
const packetsPerTrial = 1000;
/** Trials of the packet path in each round. */
const trialsPerRound = 10;

export async function measureFlowLog(rounds: number): Promise<BenchResult> {
  if (!Number.isInteger(rounds) || rounds < 1) throw new Error("--rounds: expected a positive whole number");
  const rows = [
    ...(await packetRows("vxlan", rounds * trialsPerRound)),
    ...(await packetRows("direct", rounds * trialsPerRound)),
    ...(await floodRows(rounds)),
  ];
  return { bench: "flow-log", machine: machine(), rows };
}

/**
 * Two fabrics differ by more than the 1 % in question. So one fabric is upgraded and stopped, and the same hosts load the
 * rules of each release in turn. The ratio is the median of neighbouring trials, which share the machine's noise.
 */
async function packetRows(backend: string, trials: number): Promise<BenchRow[]> {
  await using cleanup = new AsyncDisposableStack();
  const { fabric, db, web } = await openFabric(earlier, backend, cleanup);
  const [to = ""] = db.addresses;
  const [from = ""] = web.addresses;
  const saveRules = async (name: string) => {
    await waitFor("the admitted path", () => web.container.run(["ping", "-c1", "-W1", to]));
    const loads = fabric.agents.map((agent) => {
      const host = fabric.host(agent);
      const file = join(host.dataDir, name);
      writeFileSync(file, `flush ruleset\n${host.run(["nft", "list", "ruleset"])}`);
      return () => host.run(["nft", "--file", file]);
    });
    return () => loads.map((load) => load());
  };
  const theirs = { load: await saveRules("earlier.nft"), rates: [] as Rates[] };
  for (const agent of fabric.agents) await fabric.install(agent, current);
  const ours = { load: await saveRules("current.nft"), rates: [] as Rates[] };
  for (const name of [...fabric.agents, ...fabric.servers]) await fabric.down(name);
  using sender = await startPacketSender({ sender: web.container, receiver: db.container, from, to });
  for (let trial = 0; trial < trials; trial++)
    for (const side of trial % 2 === 0 ? [ours, theirs] : [theirs, ours]) {
      side.load();
      side.rates.push(await sender.send(packetsPerTrial));
    }
  return (["first", "established"] as const).map((kind) => {
    const of = (side: typeof ours) => side.rates.map((rates) => rates[kind]);
    const metric = `${backend}_${kind}_packets_per_cpu_s`;
    const peers = { [earlier.version]: of(theirs) };
    return benchRow({
      metric,
      heddle: of(ours),
      peers,
      budget: budgets.packets,
      bound: "at least",
      isPaired: true,
    });
  });
}

/** Both fabrics exist at the same time and take turns. */
async function floodRows(rounds: number): Promise<BenchRow[]> {
  await using cleanup = new AsyncDisposableStack();
  const ours = await openFloodSide(current, cleanup);
  const theirs = await openFloodSide(earlier, cleanup);
  for (let round = 0; round < rounds; round++)
    for (const side of round % 2 === 0 ? [ours, theirs] : [theirs, ours]) await side.measure();
  return (["dns_in_flood_queries_per_s", "api_in_flood_requests_per_s"] as const).map((metric) => {
    const peers = { [earlier.version]: theirs[metric] };
    return benchRow({
      metric,
      heddle: ours[metric],
      peers,
      budget: budgets.inFlood,
      bound: "at least",
      isPaired: true,
    });
  });
}

async function openFloodSide(release: Release, cleanup: AsyncDisposableStack) {
  const { fabric, db } = await openFabric(release, "direct", cleanup);
  const guest = await fabric.attach("h2", "bench", "app=guest");
  const host = fabric.host("h1");
  const queries = join(host.dataDir, "queries");
  writeFileSync(queries, "h1.node.consul A\n");
  const rate = async (command: readonly string[], label: string) => {
    const { stdout, stderr } = await host.runAsync(command);
    const [, figure] = new RegExp(`${label}:\\s+([\\d.]+)`).exec(stdout) ?? [];
    if (figure === undefined) throw new Error(`${command[0]} printed no "${label}":\n${stdout}${stderr}`);
    return Number(figure);
  };
  const dns: number[] = [];
  const api: number[] = [];
  const measure = async () => {
    const flood = guest.container.start([
      ...floodProgram,
      db.addresses[0] ?? "",
      "10000",
      "100000000",
      "10",
      "1000",
    ]);
    const dnsperf = ["dnsperf", "-s", "127.0.0.1", "-p", "8600", "-d", queries, "-l", "1"];
    dns.push(await rate(dnsperf, "Queries per second"));
    api.push(await rate([process.execPath, "--eval", apiLoad], "perSecond"));
    await flood.killHard();
  };
  return { measure, dns_in_flood_queries_per_s: dns, api_in_flood_requests_per_s: api };
}

async function openFabric(release: Release, backend: string, cleanup: AsyncDisposableStack) {
  const fabric = new MixedFabric(release);
  cleanup.defer(() => fabric.dispose());
  await fabric.startServers();
  for (const agent of fabric.agents) await fabric.start(agent);
  const host = fabric.host("h1");
  const policyFile = join(host.dataDir, "policy.yaml");
  writeFileSync(policyFile, policy);
  fabric.heddle("h1", "network", "create", "bench", "--pool", "10.60.0.0/16", "--backend", backend);
  fabric.heddle("h1", "policy", "apply", policyFile);
  await waitFor("the policy", () => host.run(["nft", "list", "tables"]).includes("heddle_policy"));
  const db = await fabric.attach("h1", "bench", "app=db");
  const web = await fabric.attach("h2", "bench", "app=web");
  return { fabric, db, web };
}

/**
 * What tenants cost an agent. Two fabrics run side by side, each with a server and an agent: one has tenants, and the other
 * as many plain networks with the same pools. Each agent has one container. The agents first idle together; then dnsperf in
 * the containers asks for cached names, in alternation.
 */
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { anonymousTokenId } from "../../registry/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { askApi } from "../lab/local-api.ts";
import { ipv4Of } from "../lab/test-cluster.ts";
import { memoryOf } from "./fanout/processes.ts";
import { type BenchResult, benchRow, machine } from "./result.ts";

const kinds = ["tenants", "networks"] as const;
const names = 100;
const settleMs = 30_000;
const idleRounds = 7;
/** The agent compares the kernel with its plan once per minute. */
const idleRoundMs = 60_000;
const sampleMs = 1000;
const dnsRounds = 7;

export async function measureTenants(count: number): Promise<BenchResult> {
  const lab = new Lab();
  try {
    const tenants = await openFabric(lab, kinds[0], count);
    const networks = await openFabric(lab, kinds[1], count);
    const both = [tenants, networks];
    await sleep(settleMs);
    for (let round = 0; round < idleRounds; round++) {
      const before = both.map(({ pid }) => cpuMsOf(pid));
      const meanMiB = await meanMemory(both.map(({ pid }) => pid));
      for (const [at, { pid, cpu, memory }] of both.entries()) {
        cpu.push(cpuMsOf(pid) - (before[at] ?? 0));
        memory.push(meanMiB[at] ?? Number.NaN);
      }
    }
    // The first round fills the caches, and starts the threads.
    for (const { lookups } of both) lookups();
    for (let round = 0; round < dnsRounds; round++)
      for (const { rates, lookups } of both) rates.push(lookups());
    const row = (
      metric: string,
      field: "cpu" | "memory" | "rates",
      budget: number,
      bound: "at most" | "at least",
    ) =>
      benchRow({
        metric,
        heddle: tenants[field],
        peers: { networks: networks[field] },
        budget,
        bound,
        isPaired: true,
      });
    const rows = [
      row("idle_agent_cpu_ms_per_minute", "cpu", 1.1, "at most"),
      row("idle_agent_private_mib", "memory", 1.1, "at most"),
      row("cached_queries_per_second", "rates", 0.8, "at least"),
    ];
    return { bench: "tenants", machine: machine(), rows };
  } finally {
    await lab.dispose();
  }
}

/** Takes an idle round. An agent's memory rises with each comparison and falls when it collects garbage, so one sample says little. */
async function meanMemory(pids: readonly number[]): Promise<number[]> {
  const samples = idleRoundMs / sampleMs;
  let means = pids.map(() => 0);
  for (let sample = 0; sample < samples; sample++) {
    await sleep(sampleMs);
    means = pids.map((pid, at) => (means[at] ?? 0) + memoryOf(pid).privateMiB / samples);
  }
  return means;
}

async function openFabric(lab: Lab, kind: (typeof kinds)[number], count: number) {
  const server = lab.addHost(`${kind[0]}s`, 1);
  const node = lab.addHost(`${kind[0]}a`, 1);
  const token = randomUUID();
  const tokenFile = join(lab.directory, `${kind}.token`);
  writeFileSync(tokenFile, token);
  node.token = token;
  const fabric = new Fabric(server);
  await fabric.startServer("--acl", "deny", "--acl-initial-token-file", tokenFile, "--default-pool", "none");
  const { pid } = await fabric.startAgent(node);
  for (let n = 0; n < count; n++) {
    const name = `t${n}`;
    const pools = [{ cidr: `10.${100 + (n >> 8)}.${n & 255}.0/24` }, { cidr: `fd00:${n + 1}::/64` }];
    askApi(server, kind, { body: kind === "tenants" ? { name, network: { pools } } : { name, pools } });
  }
  await allApplied(node);
  const { binDir, confDir, enter } = node;
  node.run(node.heddle("cni", "install", "--network", "t0", "--bin-dir", binDir, "--conf-dir", confDir));
  const container = node.addContainer(`${kind}-client`);
  const Address = ipv4Of(
    await new CniRuntime({ binDirs: [binDir], conf: confDir, enter }).add(container.attachment),
  );
  put(node, `acl/token/${anonymousTokenId}`, { TemplatedPolicies: [{ TemplateName: "builtin/dns" }] });
  const services = Array.from({ length: names }, (_, n) => `s${n}`);
  for (const name of services)
    put(node, "agent/service/register", { Name: kind === "tenants" ? `t0-${name}` : name, Address });
  const queries = join(lab.directory, "queries");
  writeFileSync(queries, services.map((name) => `${name}.service.consul A\n`).join(""));
  const lookups = () => {
    const output = container.run(["dnsperf", "-s", "169.254.1.1", "-d", queries, "-l", "2"]);
    if (!/NOERROR \d+ \(100\.00%\)/.test(output)) throw new Error(`dnsperf among ${kind}:\n${output}`);
    return Number(/Queries per second:\s+([\d.]+)/.exec(output)?.[1]);
  };
  return { pid, lookups, cpu: [] as number[], memory: [] as number[], rates: [] as number[] };
}

function put(host: Host, path: string, body: object): void {
  const curl = ["curl", "-sS", "--fail-with-body", "-XPUT", "--oauth2-bearer", host.token ?? ""];
  host.run([...curl, "-d", JSON.stringify(body), `127.0.0.1:8500/v1/${path}`]);
}

/** From the scheduler's statistics of all threads, because an idle minute has only a few of the ticks in `stat`. */
function cpuMsOf(pid: number): number {
  const nanoseconds = readdirSync(`/proc/${pid}/task`).map((task) =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, "utf8"), 10),
  );
  return nanoseconds.reduce((sum, each) => sum + each, 0) / 1e6;
}

/**
 * What the network costs a job: real programs between containers on two hosts, on Heddle, on Swarm's overlay and in the
 * hosts' network. A job runs on all networks at the same time, and they take turns of less than a second. A ratio is the
 * median of the ratios within each round. Every row's budget is Swarm's result.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadJobImage } from "../lab/job-programs.ts";
import { type Network, startContainers } from "./jobs/container.ts";
import { hdfs } from "./jobs/hdfs.ts";
import type { Job } from "./jobs/job.ts";
import { mpi } from "./jobs/mpi.ts";
import { type Backend, openHeddle, peerNetworks, settledPaths } from "./jobs/networks.ts";
import { prepareProfiles, profile } from "./jobs/profile.ts";
import { redis } from "./jobs/redis.ts";
import { type Contender, takeTurns } from "./jobs/rounds.ts";
import { chosenNames, chosenRounds, type OwnOptions } from "./options.ts";
import { type BenchResult, type BenchRow, benchRow, machine } from "./result.ts";

const jobs = { mpi, hdfs, redis } as const;
const roundsDefault = 12;

interface Choice {
  readonly rounds: number;
  readonly profileDir: string | undefined;
}

export async function measureJobs(options: OwnOptions): Promise<BenchResult> {
  const { backend = "auto", "profile-dir": profileDir } = options;
  if (!isBackend(backend)) throw new Error(`--backend: no "${backend}"; choose auto or vxlan`);
  const names = chosenNames(options, "jobs", ["mpi", "hdfs", "redis"]);
  const peers = options["peers"] === "none" ? [] : chosenNames(options, "peers", ["swarm", "hosts"]);
  const rounds = chosenRounds(options, roundsDefault);
  if (profileDir !== undefined) prepareProfiles(profileDir);

  await using cleanup = new AsyncDisposableStack();
  const networks = new Map([["heddle", await openHeddle(cleanup, backend)]]);
  for (const peer of peers) networks.set(peer, await peerNetworks[peer](cleanup));
  loadJobImage([...networks.values()].flatMap(({ engines }) => engines));
  const rows: BenchRow[] = [];
  for (const name of names) {
    const startMs = performance.now();
    rows.push(...(await measureJob(jobs[name], networks, { rounds, profileDir })));
    process.stderr.write(`measured ${name} in ${Math.round((performance.now() - startMs) / 1000)} s\n`);
  }
  return { bench: "jobs", machine: machine(), rows };
}

function isBackend(name: string): name is Backend {
  return Object.hasOwn(settledPaths, name);
}

async function measureJob(
  job: Job,
  networks: ReadonlyMap<string, Network>,
  { rounds, profileDir }: Choice,
): Promise<BenchRow[]> {
  await using cleanup = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), "heddle-bench-jobs-"));
  cleanup.defer(() => rmSync(folder, { recursive: true }));
  const runOptions = job.prepare(folder);
  const all: Contender[] = [];
  for (const [name, network] of networks) {
    const [client, server] = await startContainers(cleanup, network, runOptions);
    for (const work of await job.start(client, server)) all.push({ network: name, host: client.host, work });
  }
  const rows: BenchRow[] = [];
  for (const [metric, contenders] of Map.groupBy(all, ({ work }) => work.metric)) {
    await takeTurns(contenders, Math.min(job.warmUpRounds, rounds));
    const { heddle = [], ...peers } = await takeTurns(contenders, rounds);
    const bound = contenders[0]?.work.bound ?? "at least";
    const budget = "swarm" in peers && { budget: 1, budgetPeer: "swarm", bound };
    rows.push(benchRow({ metric, heddle, peers, isPaired: true, ...budget }));
    if (profileDir !== undefined) for (const contender of contenders) await profile(contender, profileDir);
  }
  return rows;
}

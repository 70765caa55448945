/** Runs the workloads against a server and two agents, samples the processes, and judges the run. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Background } from "../lab/command.ts";
import { fastPathAttached } from "../lab/fast-path.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { judgeLevel } from "./level.ts";
import { type Usage, usageOf } from "./usage.ts";
import { apiOf, openWorkloads, type Workload } from "./workloads.ts";

export interface Verdict {
  readonly subject: string;
  readonly isMet: boolean;
  readonly summary: string;
}

export interface SoakOptions {
  readonly minutes: number;
  readonly hasFastPath: boolean;
  /** Shows that the load would fill conntrack without overlay/fast-path/bpf/resets.h. */
  readonly isControl: boolean;
}

interface Sampled {
  readonly name: string;
  readonly program: Background;
  readonly samples: Usage[];
}

const sampleCount = 300;
const samplesPerLine = 10;
const memoryGrowthShareMax = 0.05;
const descriptorGrowthMax = 3;
const flowGrowthShareMax = 0.05;
/** Drops the fast path's packets for conntrack before conntrack sees them. */
const controlTable =
  "table inet control { chain early { type filter hook prerouting priority -250; meta priority 7273:1 meta l4proto tcp drop; }; }";

export async function soak(options: SoakOptions, print: (line: string) => void): Promise<readonly Verdict[]> {
  const { minutes, hasFastPath, isControl } = options;
  const agent = () => ["--no-docker", ...(hasFastPath ? ["--fast-path"] : [])];
  const cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 }, agent });
  try {
    for (const host of cluster.hosts) {
      if (hasFastPath) await fastPathAttached(host);
      if (isControl) host.run(["nft", controlTable]);
    }
    const processes: Sampled[] = [
      { name: "server", program: cluster.fabric.server, samples: [] },
      ...cluster.hosts.map((host) => ({ name: host.name, program: cluster.fabric.agent(host), samples: [] })),
    ];
    const ending = new AbortController();
    const running = (await openWorkloads(cluster)).map((workload) => repeat(workload, ending));
    await sample(processes, minutes, ending.signal, print);
    const isComplete = !ending.signal.aborted && processes.every(({ program }) => program.running);
    ending.abort();
    const verdicts = [...(await Promise.all(running)), ...processes.map(judgeLog)];
    if (!isComplete) return verdicts;
    return [...verdicts, await judgeStatus(cluster), ...processes.flatMap(judgeUsage)];
  } finally {
    await cluster.dispose();
  }
}

/** The first wrong answer ends the whole run. A slow round delays the next one, so load never piles up. */
async function repeat(workload: Workload, ending: AbortController): Promise<Verdict> {
  let rounds = 0;
  try {
    for (; !ending.signal.aborted; rounds++)
      await Promise.all([sleep(workload.intervalMs), workload.round(rounds)]);
    return { subject: workload.name, isMet: true, summary: `${rounds} rounds with correct answers` };
  } catch (error) {
    ending.abort();
    return { subject: workload.name, isMet: false, summary: `round ${rounds}: ${String(error)}` };
  }
}

async function sample(
  processes: readonly Sampled[],
  minutes: number,
  signal: AbortSignal,
  print: (line: string) => void,
): Promise<void> {
  const printRow = (cells: readonly string[]) => print(cells.map((cell) => cell.padStart(11)).join(""));
  printRow(["minute", ...processes.flatMap(({ name }) => [`${name} MiB`, "open files", "flows", "CPU s"])]);
  for (let count = 1; count <= sampleCount; count++) {
    await sleep((minutes * 60_000) / sampleCount);
    if (signal.aborted || processes.some(({ program }) => !program.running)) return;
    const cells = [((count * minutes) / sampleCount).toFixed(1)];
    for (const { program, samples } of processes) {
      const usage = usageOf(program.pid);
      samples.push(usage);
      cells.push(
        usage.memoryMib.toFixed(1),
        `${usage.descriptors}`,
        `${usage.trackedFlows}`,
        usage.cpuSeconds.toFixed(0),
      );
    }
    if (count % samplesPerLine === 0) printRow(cells);
  }
}

function judgeUsage({ name, samples }: Sampled): Verdict[] {
  const levels = {
    "memory in MiB": judgeLevel(
      samples.map(({ memoryMib }) => memoryMib),
      (before) => before * memoryGrowthShareMax,
    ),
    "open files": judgeLevel(
      samples.map(({ descriptors }) => descriptors),
      () => descriptorGrowthMax,
    ),
    "tracked flows": judgeLevel(
      samples.map(({ trackedFlows }) => trackedFlows),
      (before) => before * flowGrowthShareMax,
    ),
  };
  return Object.entries(levels).map(([resource, { before, after, isLevel }]) => ({
    subject: `${name} ${resource}`,
    isMet: isLevel,
    summary: `${isLevel ? "level" : "growing"}: ${before.toFixed(0)} in the third quarter, ${after.toFixed(0)} in the last`,
  }));
}

function judgeLog({ name, program }: Sampled): Verdict {
  const subject = `${name} log`;
  if (!program.running)
    return { subject, isMet: false, summary: `the process ended: ${program.stderr.slice(-2000)}` };
  const error = program.stderr.split("\n").find((line) => line.startsWith('{"level":50'));
  return { subject, isMet: error === undefined, summary: error ?? "no errors" };
}

async function judgeStatus(cluster: TestCluster): Promise<Verdict> {
  const statuses = await Promise.all(cluster.hosts.map((host) => apiOf(host).status()));
  const problems = statuses.flatMap(({ node, components }) =>
    components
      .filter(({ state }) => state !== "ok")
      .map(({ name, summary }) => `${node} ${name}: ${summary}`),
  );
  return { subject: "status", isMet: problems.length === 0, summary: problems.join("; ") || "ok" };
}

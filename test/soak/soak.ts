/** Runs the workloads against a fabric, samples the processes, and judges the run. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fastPathAttached } from "../lab/fast-path.ts";
import { type Collector, createCollector } from "./collector.ts";
import { judgeFloor, judgeLevel, judgeSecondHalf, type Level } from "./level.ts";
import { apiOf, openSoaked, type Soaked, type SoakedProcess } from "./soaked-fabric.ts";
import { type Usage, usageOf } from "./usage.ts";
import { openWorkloads, type Workload } from "./workloads.ts";

export interface Verdict {
  readonly subject: string;
  readonly isMet: boolean;
  readonly summary: string;
}

export interface SoakOptions {
  readonly minutes: number;
  readonly isProduction: boolean;
  readonly isLight: boolean;
  readonly hasFastPath: boolean;
}

interface Sampled extends SoakedProcess {
  readonly samples: Usage[];
  /** Heddle's processes only. `uncollectedMib` is the memory just before the collection. */
  readonly retained: {
    readonly heapMib: number;
    readonly memoryMib: number;
    readonly uncollectedMib: number;
  }[];
}

const mib = 1024 * 1024;
const sampleCount = 300;
/** A short run takes fewer samples, so that they add little to its load. */
const sampleEveryMinMs = 4000;
/** All are in the second half of the run, so the first half shows how much garbage a process keeps. */
const collectionCount = 10;
/** Maximum ratio of the memory before a collection to that after it. */
const garbageFactorMax = 2;
const linesMax = 30;
const memoryGrowthShareMax = 0.05;
/** A database grows in steps, which are large beside a small store. */
const storeStepMib = 1;
const descriptorGrowthMax = 3;
const flowGrowthShareMax = 0.05;
/** Single flows come and go beside the bursts, such as a ping or a connection in TIME_WAIT. */
const strayFlowsMax = 5;

export async function soak(options: SoakOptions, print: (line: string) => void): Promise<readonly Verdict[]> {
  const { minutes, hasFastPath, isLight } = options;
  const agent = () => ["--no-docker", ...(hasFastPath ? ["--fast-path"] : [])];
  const directory = mkdtempSync(join(tmpdir(), "heddle-soak-"));
  const collector = createCollector(directory);
  process.env["NODE_OPTIONS"] = collector.nodeOptions;
  const soaked = await openSoaked(options.isProduction, agent);
  const { cluster } = soaked;
  try {
    for (const host of cluster.hosts) {
      if (hasFastPath) await fastPathAttached(host);
    }
    const processes = soaked.processes.map((each): Sampled => ({ ...each, samples: [], retained: [] }));
    const ending = new AbortController();
    const running = (await openWorkloads(cluster, isLight)).map((workload) => repeat(workload, ending));
    const stored = await sample(soaked, processes, collector, minutes, ending.signal, print).catch(
      (error: unknown) => {
        print(`sampling has failed: ${String(error)}`);
      },
    );
    ending.abort();
    const verdicts = [...(await Promise.all(running)), ...processes.flatMap(judgeLog)];
    if (!stored) return [...verdicts, { subject: "duration", isMet: false, summary: "the run ended early" }];
    const store = judgeLevel(stored, (before) => Math.max(storeStepMib, before * memoryGrowthShareMax));
    return [
      ...verdicts,
      await judgeStatus(soaked),
      ...processes.flatMap(judgeUsage),
      verdictOf("store in MiB", store),
    ];
  } finally {
    await cluster.dispose();
    rmSync(directory, { recursive: true });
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

/** Returns the sizes of the store in MiB, or undefined if the run was ended. @throws if a process has ended */
async function sample(
  soaked: Soaked,
  processes: readonly Sampled[],
  collector: Collector,
  minutes: number,
  signal: AbortSignal,
  print: (line: string) => void,
): Promise<readonly number[] | undefined> {
  const printRow = (cells: readonly string[]) => print(cells.map((cell) => cell.padStart(12)).join(""));
  printRow(["minute", "process", "heap MiB", "memory MiB", "open files", "flows", "CPU s", "store MiB"]);
  const total = Math.min(sampleCount, Math.floor((minutes * 60_000) / sampleEveryMinMs));
  const stored: number[] = [];
  const collectsAt = new Set(
    Array.from(
      { length: collectionCount },
      (_, at) => total - Math.floor((at * total) / (2 * collectionCount)),
    ),
  );
  const startMs = performance.now();
  for (let count = 1; count <= total; count++) {
    await sleep(Math.max(0, startMs + (count * minutes * 60_000) / total - performance.now()));
    if (signal.aborted) return undefined;
    const storeMib = (await soaked.storeBytes()) / mib;
    stored.push(storeMib);
    for (const [at, { name, pid, heapBytes, program, samples, retained }] of processes.entries()) {
      const usage = { ...usageOf(pid), heapMib: heapBytes && (await heapBytes()) / mib };
      samples.push(usage);
      if (program && collectsAt.has(count)) {
        const heapMib = (await collector.collect(pid)) / mib;
        const { memoryMib } = usageOf(pid);
        retained.push({ heapMib, memoryMib, uncollectedMib: usage.memoryMib });
        printRow(["collected", name, heapMib.toFixed(1), memoryMib.toFixed(1)]);
      }
      if (count % Math.ceil(total / linesMax) !== 0) continue;
      printRow([
        ((count * minutes) / total).toFixed(1),
        name,
        usage.heapMib?.toFixed(1) ?? "",
        usage.memoryMib.toFixed(1),
        `${usage.descriptors}`,
        `${usage.trackedFlows}`,
        usage.cpuSeconds.toFixed(1),
        ...(at === 0 ? [storeMib.toFixed(1)] : []),
      ]);
    }
  }
  return stored;
}

function judgeUsage({ name, samples, retained, program }: Sampled): Verdict[] {
  const seriesOf = (field: keyof Usage) => samples.map((each) => each[field]);
  const retainedOf = (field: keyof (typeof retained)[number]) => retained.map((each) => each[field]);
  const ofMemory = (before: number) => before * memoryGrowthShareMax;
  const levels = {
    ...(program && { "heap in MiB": judgeSecondHalf(retainedOf("heapMib"), ofMemory) }),
    "memory in MiB": program
      ? judgeSecondHalf(retainedOf("memoryMib"), ofMemory)
      : judgeLevel(seriesOf("memoryMib"), ofMemory),
    "open files": judgeLevel(seriesOf("descriptors"), () => descriptorGrowthMax),
    ...(program && {
      "tracked flows": judgeFloor(seriesOf("trackedFlows"), (before) =>
        Math.max(strayFlowsMax, before * flowGrowthShareMax),
      ),
    }),
  };
  const verdicts = Object.entries(levels).map(([resource, level]) => verdictOf(`${name} ${resource}`, level));
  if (!program) return verdicts;
  const factor = Math.max(...retained.map((each) => each.uncollectedMib / each.memoryMib));
  const summary = `at most ${factor.toFixed(2)} times the retained memory`;
  return [...verdicts, { subject: `${name} with garbage`, isMet: factor <= garbageFactorMax, summary }];
}

function verdictOf(subject: string, { before, after, isLevel }: Level): Verdict {
  const summary = `${isLevel ? "level" : "growing"}: ${+before.toFixed(1)} in the third quarter, ${+after.toFixed(1)} in the last`;
  return { subject, isMet: isLevel, summary };
}

function judgeLog({ name, program }: Sampled): Verdict[] {
  const subject = `${name} log`;
  if (!program) return [];
  if (!program.running)
    return [{ subject, isMet: false, summary: `the process ended: ${program.stderr.slice(-2000)}` }];
  const error = program.stderr.split("\n").find((line) => line.startsWith('{"level":50'));
  return [{ subject, isMet: error === undefined, summary: error ?? "no errors" }];
}

async function judgeStatus({ cluster }: Soaked): Promise<Verdict> {
  const statuses = await Promise.all(cluster.hosts.map((host) => apiOf(host).status()));
  const problems = statuses.flatMap(({ node, components }) =>
    components
      .filter(({ state }) => state !== "ok")
      .map(({ name, summary }) => `${node} ${name}: ${summary}`),
  );
  return { subject: "status", isMet: problems.length === 0, summary: problems.join("; ") || "ok" };
}

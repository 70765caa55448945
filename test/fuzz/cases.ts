/**
 * Runs a fuzz target's cases in this process, each from its own seed; `--seed N --count 1` replays one. A
 * watchdog thread detects a hanging case, names it and ends the process. Memory is measured after garbage
 * collection, at a tenth of the run and at its end; it must not grow with the run's length.
 */
import { writeSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { isMainThread, Worker, workerData } from "node:worker_threads";
import { type Random, seeded } from "./mutate.ts";

export interface FuzzSubject {
  /** @throws if the case fails */
  run(random: Random): void | Promise<void>;
  /** Event counts, which show that the cases reach the intended paths. */
  counts(): Readonly<Record<string, number>>;
  /** A case that takes longer counts as hanging. */
  readonly caseMsMax?: number;
}

export interface FuzzOptions {
  readonly count: number;
  readonly seed: number;
}

export interface FuzzReport {
  readonly done: number;
  readonly seconds: number;
  readonly slowestMs: number;
  /** Memory growth since the first tenth of the run. */
  readonly grownKiB: number;
  readonly counts: Readonly<Record<string, number>>;
  /** Each with the seed of its case; the first one ends the run. */
  readonly failures: readonly string[];
}

/** Much longer than any case needs on a busy machine. */
const caseMsDefault = 20_000;
const pollMs = 500;
/** Allows for caches and compiled code. A leak of 64 bytes per case exceeds it within a million cases. */
const grownBytesMax = 32 << 20;
const seedWord = 0;
const doneWord = 1;

export async function fuzzCases(subject: FuzzSubject, options: FuzzOptions): Promise<FuzzReport> {
  const { count, seed } = options;
  const progress = new Int32Array(new SharedArrayBuffer(8));
  const watchdog = new Worker(new URL(import.meta.url), {
    workerData: { progress, caseMsMax: subject.caseMsMax ?? caseMsDefault },
  });
  watchdog.unref();
  const startMs = performance.now();
  const warmAt = Math.floor(count / 10);
  let slowestMs = 0;
  let warmBytes = usedBytes();
  let done = 0;
  const failures: string[] = [];
  try {
    for (; done < count && failures.length === 0; done++) {
      if (done === warmAt) warmBytes = usedBytes();
      const caseSeed = (seed + done) | 0;
      Atomics.store(progress, seedWord, caseSeed);
      Atomics.store(progress, doneWord, done);
      const caseMs = performance.now();
      try {
        await subject.run(seeded(caseSeed));
      } catch (error) {
        failures.push(
          `seed ${caseSeed}: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`,
        );
      }
      slowestMs = Math.max(slowestMs, performance.now() - caseMs);
    }
  } finally {
    await watchdog.terminate();
  }
  const seconds = Math.round((performance.now() - startMs) / 100) / 10;
  const grownBytes = usedBytes() - warmBytes;
  if (grownBytes > grownBytesMax)
    failures.push(`memory grew by ${grownBytes} bytes within ${count - warmAt} cases`);
  const grownKiB = Math.round(grownBytes / 1024);
  return { done, seconds, slowestMs: Math.round(slowestMs), grownKiB, counts: subject.counts(), failures };
}

/** On the heap and outside of it, after a full collection. */
function usedBytes(): number {
  setFlagsFromString("--expose-gc");
  (runInNewContext("gc") as () => void)();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

function watch(progress: Int32Array, caseMsMax: number): void {
  let last = -1;
  let sinceMs = performance.now();
  setInterval(() => {
    const done = Atomics.load(progress, doneWord);
    if (done !== last) sinceMs = performance.now();
    last = done;
    if (performance.now() - sinceMs < caseMsMax) return;
    writeSync(2, `case ${done} hangs; replay: --seed ${Atomics.load(progress, seedWord)} --count 1\n`);
    process.kill(process.pid, "SIGKILL");
  }, pollMs);
}

if (!isMainThread && workerData?.progress instanceof Int32Array)
  watch(workerData.progress, workerData.caseMsMax);

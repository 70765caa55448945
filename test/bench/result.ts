/** Benchmark results: one row per metric, with our median, each peer's median and the budget. */
import { execFileSync } from "node:child_process";
import { cpus, release, totalmem } from "node:os";

export interface BenchRow {
  /** Name with its unit last: `add_ms`, `a_1k_cpu_us`. */
  readonly metric: string;
  /** Median of our rounds. */
  readonly heddle: number;
  /** Peer → median of its rounds, in the same run. */
  readonly peers: Readonly<Record<string, number>>;
  /** Peer → ours ÷ theirs. */
  readonly ratio: Readonly<Record<string, number>>;
  /** The target ratio, or the target value if there is no peer. Absent if the metric has no budget. */
  readonly budget?: number;
  /** The peer that the budget refers to; absent if it refers to all. */
  readonly budgetPeer?: string;
  /** `at most`: a cost. `at least`: a rate. */
  readonly bound?: "at most" | "at least";
  readonly met?: boolean;
  /** Peer → why it has no figure here. */
  readonly leftOut?: Readonly<Record<string, string>>;
}

export interface BenchResult {
  readonly bench: string;
  readonly machine: Readonly<Record<string, string | number>>;
  readonly rows: readonly BenchRow[];
}

export interface RowSpec {
  readonly metric: string;
  readonly heddle: readonly number[];
  readonly peers: Readonly<Record<string, readonly number[]>>;
  readonly budget?: number;
  readonly budgetPeer?: string;
  readonly bound?: "at most" | "at least";
  readonly leftOut?: Readonly<Record<string, string>>;
  /** Rounds of one index ran next to each other, so a ratio is the median of their ratios. */
  readonly isPaired?: boolean;
}

/**
 * Computes medians, ratios and whether the budget is met: by the ratio to `budgetPeer`, else by every ratio, or by our
 * median where there is no peer.
 */
export function benchRow(spec: RowSpec): BenchRow {
  const { metric, heddle, peers, budget, budgetPeer, bound = "at most", leftOut, isPaired } = spec;
  const ours = median(heddle);
  const ratioTo = (values: readonly number[]) =>
    isPaired
      ? median(values.map((value, index) => (heddle[index] ?? Number.NaN) / value))
      : ours / median(values);
  const theirs = Object.fromEntries(
    Object.entries(peers).map(([peer, values]) => [peer, round(median(values))]),
  );
  const ratio = Object.fromEntries(
    Object.entries(peers).map(([peer, values]) => [peer, round(ratioTo(values))]),
  );
  const row = { metric, heddle: round(ours), peers: theirs, ratio, ...(leftOut && { leftOut }) };
  if (budget === undefined) return row;
  const ratios = budgetPeer === undefined ? Object.values(ratio) : [ratio[budgetPeer] ?? Number.NaN];
  const measured = ratios.length === 0 ? [ours] : ratios;
  const met = measured.every((value) => (bound === "at most" ? value <= budget : value >= budget));
  return { ...row, budget, ...(budgetPeer && { budgetPeer }), bound, met };
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.length / 2;
  if (sorted.length === 0) return Number.NaN;
  return sorted.length % 2 === 1
    ? (sorted[Math.floor(middle)] ?? 0)
    : ((sorted[middle - 1] ?? 0) + (sorted[middle] ?? 0)) / 2;
}

export function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length * share)] ?? Number.NaN;
}

/** Describes the machine that ran the benchmark. */
export function machine(): Readonly<Record<string, string | number>> {
  return {
    cpu: cpus()[0]?.model ?? "unknown",
    cores: cpus().length,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: release(),
    node: process.version,
    debian: execFileSync("cat", ["/etc/debian_version"], { encoding: "utf8" }).trim(),
  };
}

function round(value: number): number {
  return Number(value.toPrecision(4));
}

/**
 * The bytes per interval that the three probers of a node share, with the answers that they cause. Pure.
 *
 * A prober may use what the others have left in their last interval, and always a third. Late answers mean that agents are short
 * of CPU time, so each sign of them halves the budget. It then doubles every `budgetDoublesMs`.
 */
import type { Clock } from "../../base/clock/index.ts";

export const budgetLimits = {
  /** Bytes per second of all probes between nodes and their answers. An idle node uses about a hundredth of them. */
  probeBytesMax: 256_000,
  /** The same while answers are late. */
  lateProbeBytesMin: 16_000,
  /** Time in which that budget doubles again. */
  budgetDoublesMs: 5000,
} as const;

const { probeBytesMax, lateProbeBytesMin, budgetDoublesMs } = budgetLimits;
const probers = ["monitor", "direct", "mesh"] as const;
export type Prober = (typeof probers)[number];

export interface BudgetSource {
  /** Begins an interval of the prober, and returns its bytes. */
  begin(prober: Prober): number;
  spend(prober: Prober, bytes: number): void;
  noteLate(): void;
}

export class ProbeBudget implements BudgetSource {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #spent = new Map<Prober, number>();
  #lowered: { readonly bytes: number; readonly atMs: number } | undefined;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  begin(prober: Prober): number {
    this.#spent.delete(prober);
    const bytes = this.#bytes;
    const left = this.#spent.values().reduce((rest, spent) => rest - spent, bytes);
    return Math.max(bytes / probers.length, left);
  }

  spend(prober: Prober, bytes: number): void {
    this.#spent.set(prober, (this.#spent.get(prober) ?? 0) + bytes);
  }

  noteLate(): void {
    this.#lowered = { bytes: Math.max(lateProbeBytesMin, this.#bytes / 2), atMs: this.#clock.monotonicMs() };
  }

  get #bytes(): number {
    if (!this.#lowered) return probeBytesMax;
    const doublings = (this.#clock.monotonicMs() - this.#lowered.atMs) / budgetDoublesMs;
    return Math.min(probeBytesMax, this.#lowered.bytes * 2 ** doublings);
  }
}

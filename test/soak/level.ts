/**
 * Judges whether a series has stopped growing. The first half is warm-up: caches and histories fill up to their limits.
 * The medians of the last two quarters are compared, so that a garbage collection or a burst decides nothing.
 */
import { median } from "../bench/result.ts";

export interface Level {
  readonly before: number;
  readonly after: number;
  readonly isLevel: boolean;
}

export const lowest = (values: readonly number[]): number => Math.min(...values);

/** `growthMax` returns the growth that still counts as level, and `typical` the value that stands for a quarter. */
export function judgeLevel(
  series: readonly number[],
  growthMax: (before: number) => number,
  typical: typeof lowest = median,
): Level {
  const quarter = Math.max(1, Math.floor(series.length / 4));
  const before = typical(series.slice(-2 * quarter, -quarter));
  const after = typical(series.slice(-quarter));
  return { before, after, isLevel: after - before <= growthMax(before) };
}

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

type GrowthMax = (before: number) => number;

/** `growthMax` returns the growth that still counts as level. */
export function judgeLevel(series: readonly number[], growthMax: GrowthMax): Level {
  const quarter = Math.max(1, Math.floor(series.length / 4));
  return judgeSecondHalf(series.slice(-2 * quarter), growthMax);
}

/** The same for a series that covers only the second half of the run. */
export function judgeSecondHalf(series: readonly number[], growthMax: GrowthMax): Level {
  const quarter = Math.floor(series.length / 2);
  const before = median(series.slice(0, quarter));
  const after = median(series.slice(quarter));
  return { before, after, isLevel: after - before <= growthMax(before) };
}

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

/**
 * The same for a series of bursts, such as tracked flows, which expire together. Its values have gaps between them, and the
 * median can fall on either side of a gap. A leak also raises the floor between the bursts, so this compares the lowest deciles.
 */
export function judgeFloor(series: readonly number[], growthMax: GrowthMax): Level {
  const quarter = Math.max(1, Math.floor(series.length / 4));
  const floorOf = (part: readonly number[]) => part.toSorted((a, b) => a - b)[Math.floor(quarter / 10)] ?? 0;
  const before = floorOf(series.slice(-2 * quarter, -quarter));
  const after = floorOf(series.slice(-quarter));
  return { before, after, isLevel: after - before <= growthMax(before) };
}

/** Like `judgeLevel`, for a series that covers only the second half of the run. */
export function judgeSecondHalf(series: readonly number[], growthMax: GrowthMax): Level {
  const quarter = Math.floor(series.length / 2);
  const before = median(series.slice(0, quarter));
  const after = median(series.slice(quarter));
  return { before, after, isLevel: after - before <= growthMax(before) };
}

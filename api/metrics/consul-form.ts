/**
 * Metrics in the JSON form that Consul's clients read. Consul counts for ten seconds and starts again; here, counters and
 * samples are totals since the start of the process.
 */
import type { Durations } from "../../base/clock/index.ts";
import type { Labels, Metric } from "./metric.ts";

export interface Moment {
  readonly wallMs: number;
  readonly uptimeSeconds: number;
}

interface Sample {
  readonly Count: number;
  readonly Sum: number;
  readonly Min: number;
  readonly Max: number;
  readonly Mean: number;
  readonly Stddev: number;
}

export function consulForm(metrics: readonly Metric[], { wallMs, uptimeSeconds }: Moment) {
  const [date, time = ""] = new Date(wallMs).toISOString().split("T");
  const sampled = (Name: string, sample: Sample, Labels: Labels = {}) => ({
    Name,
    ...sample,
    Rate: sample.Sum / uptimeSeconds,
    Labels,
  });
  return {
    Timestamp: `${date} ${time.slice(0, 8)} +0000 UTC`,
    Gauges: metrics.flatMap(({ kind, name: Name, values }) =>
      kind === "gauge"
        ? values.map(({ value: Value, labels: Labels = {} }) => ({ Name, Value, Labels }))
        : [],
    ),
    Points: [],
    Counters: metrics.flatMap(({ kind, name, values }) =>
      kind === "counter" ? values.map(({ value, labels }) => sampled(name, counted(value), labels)) : [],
    ),
    Samples: metrics.flatMap(({ kind, name, values }) =>
      kind === "durations" ? values.map(({ value, labels }) => sampled(name, timed(value), labels)) : [],
    ),
  };
}

/** Each event counts one. */
function counted(total: number): Sample {
  const one = Math.min(1, total);
  return { Count: total, Sum: total, Min: one, Max: one, Mean: one, Stddev: 0 };
}

/** In seconds. */
function timed({ count, sumMs, squareSumMs, minMs, maxMs }: Durations): Sample {
  const meanMs = sumMs / Math.max(1, count);
  const varianceMs = Math.max(0, squareSumMs / Math.max(1, count) - meanMs ** 2);
  return {
    Count: count,
    Sum: sumMs / 1000,
    Min: count === 0 ? 0 : minMs / 1000,
    Max: maxMs / 1000,
    Mean: meanMs / 1000,
    Stddev: Math.sqrt(varianceMs) / 1000,
  };
}

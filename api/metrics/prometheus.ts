/**
 * Prints metrics for Prometheus with prom-client, which also measures the process: CPU, memory, garbage collection and
 * the delay of the event loop. Loading it takes 2 MB, so this module is imported with the first request for metrics,
 * and the process is measured from then on.
 */
import { AggregatorRegistry, collectDefaultMetrics, Registry } from "prom-client";
import { type Durations, durationBoundsMs } from "../../base/clock/index.ts";
import type { Labels, Metric } from "./metric.ts";

/** A metric as `getMetricsAsJSON` of prom-client returns it. */
interface PrintedMetric {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly aggregator: string;
  readonly values: readonly {
    readonly value: number;
    readonly labels: Readonly<Record<string, string | number>>;
    readonly metricName?: string;
  }[];
}

/** The delay of the event loop is sampled this often. */
const sampleEveryMs = 100;
/** Metrics that operators do not need and whose names break Prometheus' conventions. */
const leftOut = /^nodejs_active_/;

export const contentType = Registry.PROMETHEUS_CONTENT_TYPE;

let ofProcess: Registry | undefined;

async function processMetrics(): Promise<readonly PrintedMetric[]> {
  if (!ofProcess) {
    ofProcess = new Registry();
    collectDefaultMetrics({ register: ofProcess, eventLoopMonitoringPrecision: sampleEveryMs });
  }
  const all = (await ofProcess.getMetricsAsJSON()) as unknown as readonly PrintedMetric[];
  return all.filter(({ name }) => !leftOut.test(name)).map((metric) => ({ ...metric, aggregator: "first" }));
}

export async function printForPrometheus(metrics: readonly Metric[]): Promise<string> {
  return AggregatorRegistry.aggregate([[...metrics.map(printed), ...(await processMetrics())]]).metrics();
}

function printed({ help, ...metric }: Metric): PrintedMetric {
  const name = metric.name.replaceAll(/[.-]/g, "_");
  const described = { name, help, aggregator: "first" };
  if (metric.kind !== "durations")
    return {
      ...described,
      type: metric.kind,
      values: metric.values.map(({ value, labels = {} }) => ({ value, labels })),
    };
  const values = metric.values.flatMap(({ value, labels = {} }) => histogram(name, value, labels));
  return { ...described, type: "histogram", values };
}

function histogram(name: string, { counts, count, sumMs }: Durations, labels: Labels) {
  let below = 0;
  const buckets = durationBoundsMs.map((boundMs, at) => {
    below += counts[at] ?? 0;
    return { metricName: `${name}_bucket`, labels: { ...labels, le: boundMs / 1000 }, value: below };
  });
  return [
    ...buckets,
    { metricName: `${name}_bucket`, labels: { ...labels, le: "+Inf" }, value: count },
    { metricName: `${name}_sum`, labels, value: sumMs / 1000 },
    { metricName: `${name}_count`, labels, value: count },
  ];
}

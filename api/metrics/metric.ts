/** Measured values as data, which prometheus.ts and consul-form.ts print. */
import type { Durations } from "../../base/clock/index.ts";

/** Values may be any text, but there must be few of them: each adds a time series. */
export type Labels = Readonly<Record<string, string>>;

export interface Measured<T> {
  readonly value: T;
  readonly labels?: Labels;
}

interface Described {
  /** As in Consul's JSON. Prometheus gets underscores instead of dots and hyphens. */
  readonly name: string;
  readonly help: string;
}

export type Metric = Described &
  (
    | { readonly kind: "gauge" | "counter"; readonly values: readonly Measured<number>[] }
    | { readonly kind: "durations"; readonly values: readonly Measured<Durations>[] }
  );

/** Reads the current values of a part of the process. */
export type Meter = () => readonly Metric[] | Promise<readonly Metric[]>;

type Values = number | readonly Measured<number>[];

/** A value that rises and falls. */
export function gauge(name: string, help: string, values: Values): Metric {
  return { kind: "gauge", name, help, values: listed(values) };
}

/** A count since the start of the process. For Prometheus, its name ends with `.total`. */
export function counter(name: string, help: string, values: Values): Metric {
  return { kind: "counter", name, help, values: listed(values) };
}

/** The name ends with `.seconds`. */
export function durations(name: string, help: string, values: readonly Measured<Durations>[]): Metric {
  return { kind: "durations", name, help, values };
}

function listed(values: Values): readonly Measured<number>[] {
  return typeof values === "number" ? [{ value: values }] : values;
}

/** A row of the table in lifetimes.ts, and the forms of its figures. */
import { formatDuration, formatNumber } from "../../base/text/index.ts";

export interface Lifetime {
  readonly what: string;
  readonly lasts: string;
  readonly end: string;
  /** A file, and the title of a test in it. */
  readonly test: readonly [path: string, title: string];
}

const yearMs = 365 * 24 * 3600_000;
export const number = formatNumber;
export const mib = (bytes: number) => `${number(bytes / 2 ** 20)} MiB`;
export const time = (ms: number) =>
  ms > yearMs && ms % yearMs === 0 ? `${ms / yearMs} years` : formatDuration(ms);

export function row(what: string, lasts: string, end: string, path: string, title: string): Lifetime {
  return { what, lasts, end, test: [`${path}.test.ts`, title] };
}

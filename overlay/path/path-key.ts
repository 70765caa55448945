/** Identifies a direct path. Apart from the prober, because every command loads the backends. */
import type { Family } from "../../base/addr/index.ts";

export function pathKey(path: {
  readonly node: string;
  readonly network: string;
  readonly family: Family;
}): string {
  return `${path.family} ${path.node} ${path.network}`;
}

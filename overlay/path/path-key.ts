/** Identifies a direct path. Apart from the prober, because every command loads the backends. */
import type { DirectCandidate } from "./path-prober.ts";

export function pathKey({
  node,
  network,
  family,
}: Pick<DirectCandidate, "node" | "network" | "family">): string {
  return `${family} ${node} ${network}`;
}

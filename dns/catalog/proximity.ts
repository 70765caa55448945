/**
 * Orders instances by proximity to a client location: on its node, by estimated round-trip time, in its zone,
 * elsewhere. Instances without coordinates come after those with them; equivalent ones are in random order.
 */
import { type Coordinate, distanceSeconds } from "../../registry/index.ts";
import type { ServiceInstance } from "./catalog-reader.ts";

/** A client location; all fields may be unknown. */
export interface ClientLocation {
  readonly node?: string;
  readonly zone?: string;
  readonly coordinate?: Coordinate;
}

/** @param instances in random order */
export function nearestFirst(
  instances: readonly ServiceInstance[],
  from: ClientLocation,
): readonly ServiceInstance[] {
  const ranked = instances.map((instance) => ({ instance, rank: rankOf(instance, from) }));
  ranked.sort((a, b) => compareRanks(a.rank, b.rank));
  return ranked.map(({ instance }) => instance);
}

type Rank = readonly [elsewhere: number, seconds: number, otherZone: number];

function rankOf({ node, zone, coordinate }: ServiceInstance, from: ClientLocation): Rank {
  const isSame = from.node !== undefined && node.toLowerCase() === from.node.toLowerCase();
  const seconds =
    coordinate && from.coordinate ? distanceSeconds(from.coordinate, coordinate) : Number.POSITIVE_INFINITY;
  return [isSame ? 0 : 1, seconds, zone !== undefined && zone === from.zone ? 0 : 1];
}

function compareRanks(a: Rank, b: Rank): number {
  const first = a[0] - b[0];
  const seconds = a[1] - b[1];
  const last = a[2] - b[2];
  // Infinity minus Infinity is NaN.
  return first || (a[1] === b[1] ? 0 : seconds) || last;
}

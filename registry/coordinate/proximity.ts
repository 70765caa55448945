/**
 * Sorts by proximity to a node. Items without coordinates come last, and equal items keep their order. If the
 * reference node has no coordinates, the order is unchanged (Consul, "Network coordinates").
 */
import { isIp, parseIp } from "../../base/addr/index.ts";
import type { CoordinateEntry } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { distanceSeconds } from "./coordinate.ts";

/** Origin of a query: the node whose agent received it, and the client's address. */
export interface QueryOrigin {
  readonly node?: string;
  readonly ip?: string;
}

/** Returns the node that `near` refers to; undefined if there is none. */
export function sourceNode(
  registry: Pick<RegistryReads, "node" | "atAddress">,
  near: string,
  source: QueryOrigin,
): string | undefined {
  if (near === "") return undefined;
  if (near === "_agent") return source.node;
  if (near !== "_ip") return registry.node(near)?.name;
  if (source.ip === undefined || !isIp(source.ip)) return undefined;
  const { nodes, services } = registry.atAddress(parseIp(source.ip));
  return nodes[0]?.name ?? services[0]?.node.name;
}

/** The node itself always comes first, with or without coordinates. */
export function nearestFirst<T>(
  registry: Pick<RegistryReads, "coordinatesOfNode">,
  near: string,
  items: readonly T[],
  nodeOf: (item: T) => string,
): T[] {
  const origin = registry.coordinatesOfNode(near);
  const own = near.toLowerCase();
  const distances = new Map<string, number>();
  const distanceTo = (node: string) => {
    const known = distances.get(node);
    if (known !== undefined) return known;
    const distance = node.toLowerCase() === own ? -1 : between(origin, registry.coordinatesOfNode(node));
    distances.set(node, distance);
    return distance;
  };
  const keyed = items.map((item) => ({ item, distance: distanceTo(nodeOf(item)) }));
  // Infinity minus Infinity is NaN, which is not a valid order.
  keyed.sort((a, b) => (a.distance === b.distance ? 0 : a.distance - b.distance));
  return keyed.map(({ item }) => item);
}

/** Distance in seconds in the first segment that both nodes share. */
function between(from: readonly CoordinateEntry[], to: readonly CoordinateEntry[]): number {
  for (const { segment, coordinate } of from) {
    const other = to.find((one) => one.segment === segment);
    if (other) return distanceSeconds(coordinate, other.coordinate);
  }
  return Number.POSITIVE_INFINITY;
}

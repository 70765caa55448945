/**
 * Asks the kernel for the paths to many addresses. One look-up takes about 20 µs, a quarter of a node's first pass with
 * 10,000 remotes. But addresses that no prefix of a route or rule separates take the same route, so a sample answers
 * for all of them. The sample disagrees if that route has several next hops; each address is then looked up.
 */
import {
  type Cidr,
  cidrFamily,
  cidrFirst,
  cidrLast,
  familyOf,
  type Ip,
  ipToBigInt,
} from "../../base/addr/index.ts";
import { partitionPoint } from "../../base/search/index.ts";
import { chosenRoute, type Kernel, type RoutePath } from "../../kernel/index.ts";

type PathSource = Pick<Kernel, "routeTo" | "routes" | "rules">;

const sampleSize = 64;

/** Adds the path of each address to `paths`; undefined for one without a route. */
export async function lookUpPaths(
  kernel: PathSource,
  ips: readonly Ip[],
  paths: Map<Ip, RoutePath | undefined>,
): Promise<void> {
  for (const group of ips.length > sampleSize ? await groupByRoute(kernel, ips) : [ips]) {
    const sample = group.slice(0, sampleSize);
    for (const ip of sample) paths.set(ip, await chosenRoute(kernel, ip));
    const shared = sharedPath(sample.map((ip) => paths.get(ip)));
    for (const ip of group.slice(sampleSize)) paths.set(ip, shared ?? (await chosenRoute(kernel, ip)));
  }
}

/**
 * Only a path through a router is shared. A wrong path on a link would become a direct route, and dumps omit some types
 * of routes, such as `throw`.
 */
function sharedPath([first, ...others]: readonly (RoutePath | undefined)[]): RoutePath | undefined {
  if (first?.via === undefined) return undefined;
  const text = JSON.stringify(first);
  return others.every((other) => JSON.stringify(other) === text) ? first : undefined;
}

async function groupByRoute(kernel: PathSource, ips: readonly Ip[]): Promise<readonly (readonly Ip[])[]> {
  const groups: Ip[][] = [];
  for (const [family, ofFamily] of Map.groupBy(ips, familyOf)) {
    const entries = [...(await kernel.routes({ family })), ...(await kernel.rules(family))];
    const prefixes = entries.flatMap(({ to }) => (to !== undefined && cidrFamily(to) === family ? [to] : []));
    const edges = prefixes.flatMap(edgesOf).sort((a, b) => Number(a - b));
    groups.push(...Map.groupBy(ofFamily, (ip) => countUpTo(edges, ipToBigInt(ip))).values());
  }
  return groups;
}

/** The first address of the prefix, and the first one after it. */
function edgesOf(prefix: Cidr): readonly bigint[] {
  return [ipToBigInt(cidrFirst(prefix)), ipToBigInt(cidrLast(prefix)) + 1n];
}

function countUpTo(sorted: readonly bigint[], value: bigint): number {
  return partitionPoint(sorted, (each) => each <= value);
}

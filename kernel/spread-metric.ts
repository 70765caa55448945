/**
 * Metrics for large numbers of IPv4 routes with different next hops, such as those to remote nodes.
 *
 * Linux keeps next hops in a hash table whose key has protocol, scope, source, metric and link, but not the
 * gateway (fib_info_hashfn in net/ipv4/fib_semantics.c). So 10,000 such routes on one link share one chain,
 * which is searched for each new route. Measured: 1,200 ms with one metric, 100 ms with metrics spread over
 * 4,096 values. The metric depends on the destination alone, so a route with another next hop is still replaced
 * in place.
 */
import { type Cidr, cidrFamily } from "../base/addr/index.ts";

const metricCount = 4096;

/** 1 to 4096 for IPv4; undefined for IPv6, which has no such table. */
export function spreadMetric(to: Cidr): number | undefined {
  if (cidrFamily(to) === 6) return undefined;
  let hash = fnvOffset;
  for (let i = 0; i < to.length; i++) hash = Math.imul(hash ^ to.charCodeAt(i), fnvPrime);
  return 1 + ((hash ^ (hash >>> 16)) & (metricCount - 1));
}

/** FNV-1a, 32 bits (RFC 9923). */
const fnvOffset = 0x811c9dc5;
const fnvPrime = 0x01000193;

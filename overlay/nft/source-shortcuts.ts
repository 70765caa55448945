/**
 * Matches for packets from the underlay that source-table.ts is sure to let pass. They fit the outer packets of the
 * tunnels, which so skip half a dozen rules and a look-up in a set of prefixes; that costs as much as another eight.
 */
import { type Cidr, cidrFromIp, cidrOverlaps, familyBits, familyOf, type Ip } from "../../base/addr/index.ts";
import type { SourceScope } from "./source-scope.ts";
import { cidrElement, field, match, type NftObject } from "./syntax.ts";

const neighbourhoodPrefixMin = 8;

/** Returns one match per shortcut. The tunnels use IPv4 where the node has it. */
export function underlayShortcuts(scopes: readonly SourceScope[]): NftObject[] {
  const scope = scopes.find(({ underlay }) => underlay.length > 0);
  const own = scope?.underlay[0];
  if (!scope || !own) return [];
  // The only row of this stage, `pool-port`, excludes the underlay address.
  if (scope.stage === "input") return [match("==", field(scope.ip, "daddr"), own)];
  // The first row of this stage is `outside`.
  const nearby = scope.stage === "translated" ? neighbourhood(own, scope.sets.pools) : undefined;
  return nearby ? [match("==", field(scope.ip, "saddr"), cidrElement(nearby))] : [];
}

/** Returns the largest block around the address that overlaps no pool. Other nodes tend to be in it. */
function neighbourhood(ip: Ip, pools: readonly Cidr[]): Cidr | undefined {
  for (let prefix = neighbourhoodPrefixMin; prefix < familyBits(familyOf(ip)); prefix++) {
    const block = cidrFromIp(ip, prefix);
    if (!pools.some((pool) => cidrOverlaps(pool, block))) return block;
  }
  return undefined;
}

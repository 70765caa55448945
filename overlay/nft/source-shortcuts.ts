/**
 * Matches for the most frequent packets that source-table.ts is sure to let pass: the outer packets of the tunnels, and
 * those from WireGuard to a container. They so skip half a dozen rules, and look-ups in sets of prefixes, each of which
 * costs as much as another eight. Linux copies a link's name for each comparison, so a shortcut compares few of them.
 */
import { type Cidr, cidrFromIp, cidrOverlaps, familyBits, familyOf, type Ip } from "../../base/addr/index.ts";
import { hostPrefix } from "../entry/ownership.ts";
import { wireguardPrefix } from "../wireguard/index.ts";
import type { SourceScope } from "./source-scope.ts";
import type { Alternatives } from "./source-terms.ts";
import { cidrElement, field, link, match, type NftObject, tunnelLinks } from "./syntax.ts";

const neighbourhoodPrefixMin = 8;

export const isNoTunnel = link("iifname", "!=", tunnelLinks);
/** The names of all of Heddle's links start with this letter. */
const isLinkOfHost = link("iifname", "!=", `${hostPrefix[0]}*`);

/** Returns the shortcuts of a stage. They precede all of its rules. */
export function sourceShortcuts(scopes: readonly SourceScope[]): Alternatives {
  const scope = tunnelScope(scopes);
  if (!scope) return [];
  switch (scope.stage) {
    // The underlay's first row of this stage is `outside`, and containers have none.
    case "translated":
      return nearby(scopes, "saddr").map((isNear) => [isNear, isNoTunnel]);
    // The underlay's only row of this stage, `pool-port`, excludes the underlay address.
    case "input":
      return [[match("==", field(scope.ip, "daddr"), scope.underlay[0]), isLinkOfHost]];
    // WireGuard has two rows in this stage: `probe-address` is for another link, and `own-address` for IPv6.
    case "forward": {
      const links = [link("iifname", "==", `${wireguardPrefix}*`), link("oifname", "==", `${hostPrefix}*`)];
      return scope.hasWireguard ? [[...links, match("==", { meta: { key: "nfproto" } }, "ipv4")]] : [];
    }
    case "raw":
    case "opening":
      return [];
    default:
      return scope.stage satisfies never;
  }
}

/** Returns at most one match, for addresses around the node's own that are in no pool. Other nodes tend to have them. */
export function nearby(scopes: readonly SourceScope[], side: "saddr" | "daddr"): NftObject[] {
  const scope = tunnelScope(scopes);
  const own = scope?.underlay[0];
  const block = own && neighbourhood(own, scope.sets.pools);
  return block ? [match("==", field(scope.ip, side), cidrElement(block))] : [];
}

/** The tunnels use IPv4 where the node has it. */
function tunnelScope(scopes: readonly SourceScope[]): SourceScope | undefined {
  return scopes.find(({ underlay }) => underlay.length > 0);
}

/** Returns the largest block around the address that overlaps no pool. */
function neighbourhood(ip: Ip, pools: readonly Cidr[]): Cidr | undefined {
  for (let prefix = neighbourhoodPrefixMin; prefix < familyBits(familyOf(ip)); prefix++) {
    const block = cidrFromIp(ip, prefix);
    if (!pools.some((pool) => cidrOverlaps(pool, block))) return block;
  }
  return undefined;
}

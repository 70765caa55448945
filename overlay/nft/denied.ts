/**
 * Refuses the connections of containers to the denied ranges of their network, before any policy can allow them.
 *
 * A range counts for the address that the container has dialled, and for the one to which the node translates it. So neither
 * a service address nor a proxy on the host leads around it. It never covers pools, service addresses and the gateways.
 *
 * Cost: networks with the same ranges share a chain and a set, so tenants with the defaults cost one element per pool.
 * All objects are absent while no network denies a range.
 */
import { hash } from "node:crypto";
import { type Cidr, cidrFamily, parseCidr } from "../../base/addr/index.ts";
import type { NodeDesired } from "../desired.ts";
import { gatewayRanges } from "../entry/ownership.ts";
import { refuse } from "./refusals.ts";
import { switchedFrames } from "./segment.ts";
import {
  addressSet,
  dialled,
  field,
  jumpMap,
  match,
  type NftObject,
  plainChain,
  protocols,
  rule,
} from "./syntax.ts";

type DenialInput = Pick<NodeDesired, "networks" | "serviceRanges">;

export const deniedChain = "denied";
/** Neighbour discovery needs these (RFC 4861). */
const linkRanges = ["fe80::/10", "ff02::/16"].map((text) => parseCidr(text));

/** Returns the ranges that no denied range covers. */
export function neverDenied({ networks, serviceRanges = [] }: DenialInput): readonly Cidr[] {
  return [...networks.flatMap(({ pools }) => pools), ...serviceRanges, ...gatewayRanges, ...linkRanges];
}

/** Returns the chain for packets of containers that open a connection, with its sets. */
export function deniedChains(input: DenialInput): NftObject[] {
  const denying = input.networks.filter(({ deny = [] }) => deny.length > 0);
  if (denying.length === 0) return [];
  const groups = [...Map.groupBy(denying, ({ deny }) => String(deny))];
  const ofFamilies = protocols.flatMap(([family, ip]) => {
    const exempt = `never_denied${family}`;
    const targets = groups.map(([text, networks]) => ({
      name: `denied${family}_${hash("sha256", text).slice(0, 12)}`,
      ranges: networks[0]?.deny ?? [],
      pools: networks.flatMap(({ pools }) => pools).filter((pool) => cidrFamily(pool) === family),
    }));
    return [
      addressSet(exempt, family, neverDenied(input)),
      ...targets.flatMap(({ name, ranges }) => [
        addressSet(name, family, ranges),
        plainChain(name),
        ...[field(ip, "daddr"), dialled(ip)].map((address) =>
          rule(
            name,
            match("==", address, `@${name}`),
            match("!=", address, `@${exempt}`),
            ...refuse("denied"),
          ),
        ),
      ]),
      jumpMap(
        `denying${family}`,
        family,
        targets.flatMap(({ name, pools }) => pools.map((pool) => [pool, name] as const)),
      ),
      rule(deniedChain, { vmap: { key: field(ip, "saddr"), data: `@denying${family}` } }),
    ];
  });
  return [plainChain(deniedChain), ...switchedFrames(deniedChain, input.networks), ...ofFamilies];
}

/**
 * Refuses the connections of containers to the denied ranges of their network, before any policy can allow them.
 *
 * A range counts for the address that the container has dialled, and for the one to which the node translates it. So neither
 * a service address nor a proxy on the host leads around it. It never covers pools, service addresses and the gateways.
 *
 * Cost: networks with the same ranges share a chain and a set, so a network with the defaults costs one element per pool.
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
  pass,
  plainChain,
  protocols,
  rule,
} from "./syntax.ts";

type DenialInput = Pick<NodeDesired, "networks" | "serviceRanges">;

export const deniedChain = "denied";
export const dnsPort = 53;
/** Neighbour discovery needs these (RFC 4861). */
const linkRanges = ["fe80::/10", "ff02::/16"].map((text) => parseCidr(text));

/** Returns the ranges that no denied range covers. */
export function neverDenied({ networks, serviceRanges = [] }: DenialInput): readonly Cidr[] {
  return [...networks.flatMap(({ pools }) => pools), ...serviceRanges, ...gatewayRanges, ...linkRanges];
}

/** Returns the chain for packets of containers that open a connection, with its sets. */
export function deniedChains(input: DenialInput): NftObject[] {
  const denying = input.networks.filter(({ deny, denyExceptDns }) => deny || denyExceptDns);
  if (denying.length === 0) return [];
  const groups = [...Map.groupBy(denying, ({ deny, denyExceptDns }) => `${deny} ${denyExceptDns}`)];
  const ofFamilies = protocols.flatMap(([family, ip]) => {
    const exempt = `never_denied${family}`;
    const targets = groups.map(([text, networks]) => ({
      name: `denied${family}_${hash("sha256", text).slice(0, 12)}`,
      deny: networks[0]?.deny,
      denyExceptDns: networks[0]?.denyExceptDns,
      pools: networks.flatMap(({ pools }) => pools).filter((pool) => cidrFamily(pool) === family),
    }));
    const refusals = (name: string, set: string, ranges: readonly Cidr[]) => [
      addressSet(set, family, ranges),
      ...[field(ip, "daddr"), dialled(ip)].map((address) =>
        rule(name, match("==", address, `@${set}`), match("!=", address, `@${exempt}`), ...refuse("denied")),
      ),
    ];
    return [
      addressSet(exempt, family, neverDenied(input)),
      ...targets.flatMap(({ name, deny, denyExceptDns }) => [
        plainChain(name),
        ...(deny ? refusals(name, name, deny) : []),
        ...(denyExceptDns
          ? [
              ...["udp", "tcp"].map((each) => rule(name, match("==", field(each, "dport"), dnsPort), pass)),
              ...refusals(name, `${name}_but_dns`, denyExceptDns),
            ]
          : []),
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

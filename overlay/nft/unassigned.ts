/**
 * Refuses packets from a pool to an unassigned pool address, with the ICMP error of an unreachable route. Such a packet
 * has found no route of the fabric, so its next hop is a gateway of the host; pool-guard.ts has checked that no route of
 * the fabric has the same one. Frames of bridges have no gateway, and pass.
 *
 * Cost: one comparison per gateway for a packet within the fabric.
 */
import type { PoolGuard } from "../pool-guard.ts";
import { addressSet, counter, field, match, type NftObject, rule } from "./syntax.ts";

const dialects = {
  4: { ip: "ip", reject: { type: "icmp", expr: "host-unreachable" } },
  6: { ip: "ip6", reject: { type: "icmpv6", expr: "no-route" } },
} as const;

export function guardedSets(guards: readonly PoolGuard[]): NftObject[] {
  return filters(guards).map(({ family, pools }) => addressSet(`guarded${family}`, family, pools));
}

/** Returns the rules for a chain that follows routing and destination NAT. */
export function unassignedRules(inChain: string, guards: readonly PoolGuard[]): NftObject[] {
  return filters(guards).flatMap(({ family, gateways }) => {
    const { ip, reject } = dialects[family];
    const inPools = ["daddr", "saddr"].map((side) => match("==", field(ip, side), `@guarded${family}`));
    return gateways.map((gateway) =>
      rule(inChain, match("==", { rt: { key: "nexthop", family: ip } }, gateway), ...inPools, counter, {
        reject,
      }),
    );
  });
}

function filters(guards: readonly PoolGuard[]) {
  return guards.filter((guard) => guard.kind === "filter").filter(({ gateways }) => gateways.length > 0);
}

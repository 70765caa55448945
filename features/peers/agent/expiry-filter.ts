/**
 * The chain that ends the traffic of a peer at its expiry, also while no agent runs. Pure.
 *
 * Cost: one comparison per packet. Only after an expiry that no agent has seen, two more per address that expires.
 */
import { familyOf, type Ip } from "../../../base/addr/index.ts";
import { baseChain, type Chain } from "../../../overlay/index.ts";

export interface Expiry {
  readonly addresses: readonly Ip[];
  /** Wall clock; infinite for a peer that never expires. */
  readonly atMs: number;
}

/** The kernel's clock counts nanoseconds in 64 bits. */
const latestMs = Date.UTC(2262, 0);

/** Returns no chain if no peer expires. */
export function expiryChains(peers: readonly Expiry[]): readonly Chain[] {
  const expiring = peers.filter(({ atMs }) => atMs < latestMs).toSorted((a, b) => a.atMs - b.atMs);
  const rules = expiring.flatMap(({ addresses, atMs }) => [
    `meta time < ${Math.ceil(atMs / 1000)} accept`,
    ...addresses.flatMap((ip) =>
      ["saddr", "daddr"].map((side) => `${familyOf(ip) === 4 ? "ip" : "ip6"} ${side} ${ip} drop`),
    ),
  ]);
  return rules.length === 0 ? [] : [baseChain({ name: "expiry", hook: "forward", priority: -10 }, rules)];
}

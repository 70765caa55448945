/**
 * The chain that ends the traffic of a peer at its expiry, also while no agent runs, as text for nft(8). Pure.
 *
 * It changes in place, because replacing the table of router-filter.ts can lose a packet.
 * Cost: one comparison per packet. Only after an expiry that no agent has seen, two more per address that expires.
 */
import { familyOf, type Ip } from "../../../base/addr/index.ts";
import { routerTable } from "./router-filter.ts";

export interface Expiry {
  readonly addresses: readonly Ip[];
  /** Wall clock; infinite for a peer that never expires. */
  readonly atMs: number;
}

const chain = `${routerTable} expiry`;
/** The kernel's clock counts nanoseconds in 64 bits. */
const latestMs = Date.UTC(2262, 0);

/** Returns one transaction that replaces the chain. */
export function expiryFilter(peers: readonly Expiry[]): string {
  const expiring = peers.filter(({ atMs }) => atMs < latestMs).toSorted((a, b) => a.atMs - b.atMs);
  const rules = expiring.flatMap(({ addresses, atMs }) => [
    `meta time < ${Math.ceil(atMs / 1000)} accept`,
    ...addresses.flatMap((ip) =>
      ["saddr", "daddr"].map((side) => `${familyOf(ip) === 4 ? "ip" : "ip6"} ${side} ${ip} drop`),
    ),
  ]);
  return [
    `add chain ${chain} { type filter hook forward priority -10; }`,
    `flush chain ${chain}`,
    ...rules.map((rule) => `add rule ${chain} ${rule}`),
    ...(rules.length === 0 ? [`delete chain ${chain}`] : []),
    "",
  ].join("\n");
}

/**
 * The table that ends the traffic of a peer at its expiry, also while no agent runs, as text for nft(8). Pure.
 *
 * It is apart from router-filter.ts, because replacing that table can lose a packet. Replacing this one cannot.
 * Cost: two look-ups per packet while a peer has an expiry.
 */
import { familyOf, type Ip } from "../../../base/addr/index.ts";

export interface Expiry {
  readonly addresses: readonly Ip[];
  /** Wall clock; infinite for a peer that never expires. */
  readonly atMs: number;
}

const table = "inet heddle_peers_expiry";
/** The kernel's clock counts nanoseconds in 64 bits. */
const latestMs = Date.UTC(2262, 0);

/** Returns one transaction that replaces the table. */
export function expiryFilter(peers: readonly Expiry[]): string {
  const removal = `add table ${table}\ndelete table ${table}\n`;
  const expiring = peers.filter(({ atMs }) => atMs < latestMs);
  if (expiring.length === 0) return removal;
  const lookups = ([4, 6] as const).flatMap((family) => {
    const entries = expiring.flatMap(({ addresses }, i) =>
      addresses.flatMap((ip) => (familyOf(ip) === family ? `${ip} : jump peer${i}` : [])),
    );
    const sides = entries.length > 0 ? ["saddr", "daddr"] : [];
    return sides.map((side) => `${family === 4 ? "ip" : "ip6"} ${side} vmap { ${entries.join()} }`);
  });
  return [
    `${removal}table ${table} {`,
    ...expiring.map(({ atMs }, i) => `chain peer${i} { meta time >= ${Math.ceil(atMs / 1000)} drop; }`),
    "chain expiry { type filter hook forward priority -10;",
    ...lookups,
    "}",
    "}\n",
  ].join("\n");
}

/**
 * The packet filter of the gateway's namespace. Pure.
 *
 * A peer chooses its own AllowedIPs, so only this table keeps it from the gateway's LAN, the nodes and the Internet. It may
 * open connections to pools and service addresses, except to addresses of hosts there. The node's own filter then applies
 * isolation and policies, as for a container. Only its chain `expiry` changes when a peer comes or goes.
 *
 * A peer's device drops sources outside of its AllowedIPs. So connections of nodes get a source address of the peer's pool.
 */
import { type Cidr, cidrFamily, outermostCidrs } from "../../../base/addr/index.ts";
import { baseChain, families, gateway4, namedSet, oneGroup, type Table } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { gatewayAddressIn } from "../peer-file.ts";
import { type Expiry, expiryChains } from "./expiry-filter.ts";

export interface Reach {
  readonly pools: readonly Cidr[];
  readonly serviceRanges: readonly Cidr[];
  /** The parts of those ranges that belong to hosts. */
  readonly closed: readonly Cidr[];
}

/** @param tunnel the name of the WireGuard link */
export function routerFilter(
  tunnel: string,
  { pools, serviceRanges, closed }: Reach,
  expiries: readonly Expiry[],
): Table {
  const each = (rule: (ip: string, family: number) => string) =>
    families.map(({ ip, family }) => rule(ip, family));
  const ofFamily = (ranges: readonly Cidr[], family: number) =>
    ranges.filter((cidr) => cidrFamily(cidr) === family);
  const sets = Object.entries({ open: [...pools, ...serviceRanges], closed }).flatMap(([name, ranges]) =>
    families.map(({ family, type }) =>
      namedSet(
        `${name}${family}`,
        `${type}; flags interval`,
        oneGroup(outermostCidrs(ofFamily(ranges, family))),
      ),
    ),
  );
  const queries = (pool: Cidr) =>
    ["udp", "tcp"].map(
      (protocol) =>
        `ip saddr ${pool} ip daddr ${gatewayAddressIn(pool)} ${protocol} dport 53 dnat ip to ${gateway4}`,
    );
  const parts = [
    ...sets,
    baseChain(
      { name: "names", type: "nat", hook: "prerouting", priority: -100 },
      ofFamily(pools, 4).flatMap(queries),
    ),
    baseChain({ name: "to_router", hook: "input", priority: 0 }, [`iifname "${tunnel}" drop`]),
    baseChain({ name: "from_peers", hook: "forward", priority: 0 }, [
      // Many users delete the line MTU from their file.
      "tcp flags & syn == syn tcp option maxseg size set rt mtu",
      `iifname != "${tunnel}" accept`,
      "ct direction reply accept",
      "ct status dnat accept",
      ...each((ip, family) => `${ip} daddr @open${family} ${ip} daddr != @closed${family} accept`),
      "counter drop",
    ]),
    baseChain({ name: "from_hosts", type: "nat", hook: "postrouting", priority: 100 }, [
      `oifname != "${tunnel}" accept`,
      ...each((ip, family) => `${ip} saddr @open${family} ${ip} saddr != @closed${family} accept`),
      ...families.flatMap(({ family, ip }) =>
        ofFamily(pools, family).map((pool) => `${ip} daddr ${pool} snat ${ip} to ${gatewayAddressIn(pool)}`),
      ),
    ]),
    ...expiryChains(expiries),
  ];
  return { ...declared.tables.router, parts };
}

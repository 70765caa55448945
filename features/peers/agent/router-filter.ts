/**
 * The packet filter of the gateway's namespace, as text for nft(8). Pure.
 *
 * A peer chooses its own AllowedIPs, so only this table keeps it from the gateway's LAN, the nodes and the Internet. It may
 * open connections to pools and service addresses, except to addresses of hosts there. The node's own filter then applies
 * isolation and policies, as for a container. The table does not change when a peer comes or goes.
 *
 * A peer's device drops sources outside of its AllowedIPs. So connections of nodes get a source address of the peer's pool.
 */
import { type Cidr, cidrFamily, outermostCidrs } from "../../../base/addr/index.ts";
import { gateway4 } from "../../../overlay/index.ts";
import { gatewayAddressIn } from "../peer-file.ts";

export interface Reach {
  readonly pools: readonly Cidr[];
  readonly serviceRanges: readonly Cidr[];
  /** The parts of those ranges that belong to hosts. */
  readonly closed: readonly Cidr[];
}

const tableName = "heddle_peers";
export const routerTable = `inet ${tableName}`;
const families = [
  { family: 4, ip: "ip", type: "ipv4_addr" },
  { family: 6, ip: "ip6", type: "ipv6_addr" },
] as const;

/** Returns one transaction that replaces the table. `tunnel` is the name of the WireGuard link. */
export function routerFilter(tunnel: string, { pools, serviceRanges, closed }: Reach): string {
  const each = (rule: (ip: string, family: number) => string) =>
    families.map(({ ip, family }) => rule(ip, family));
  const ofFamily = (ranges: readonly Cidr[], family: number) =>
    ranges.filter((cidr) => cidrFamily(cidr) === family);
  const sets = Object.entries({ open: [...pools, ...serviceRanges], closed }).flatMap(([name, ranges]) =>
    families.map(({ family, type }) => {
      const elements = outermostCidrs(ofFamily(ranges, family)).toSorted();
      const content = elements.length > 0 ? `elements = { ${elements.join()} };` : "";
      return `set ${name}${family} { type ${type}; flags interval; ${content} }`;
    }),
  );
  const queries = (pool: Cidr) =>
    ["udp", "tcp"].map(
      (protocol) =>
        `ip saddr ${pool} ip daddr ${gatewayAddressIn(pool)} ${protocol} dport 53 dnat ip to ${gateway4}`,
    );
  return [
    `add table ${routerTable}`,
    `delete table ${routerTable}`,
    `table ${routerTable} {`,
    ...sets,
    chain("names", "nat hook prerouting priority -100", ofFamily(pools, 4).flatMap(queries)),
    chain("to_router", "filter hook input priority 0", [`iifname "${tunnel}" drop`]),
    chain("from_peers", "filter hook forward priority 0", [
      // Many users delete the line MTU from their file.
      "tcp flags & syn == syn tcp option maxseg size set rt mtu",
      `iifname != "${tunnel}" accept`,
      "ct direction reply accept",
      "ct status dnat accept",
      ...each((ip, family) => `${ip} daddr @open${family} ${ip} daddr != @closed${family} accept`),
      "counter drop",
    ]),
    chain("from_hosts", "nat hook postrouting priority 100", [
      `oifname != "${tunnel}" accept`,
      ...each((ip, family) => `${ip} saddr @open${family} ${ip} saddr != @closed${family} accept`),
      ...families.flatMap(({ family, ip }) =>
        ofFamily(pools, family).map((pool) => `${ip} daddr ${pool} snat ${ip} to ${gatewayAddressIn(pool)}`),
      ),
    ]),
    "}\n",
  ].join("\n");
}

function chain(name: string, hook: string, rules: readonly string[]): string {
  return [`chain ${name} {`, `type ${hook}; policy accept;`, ...rules, "}"].join("\n");
}

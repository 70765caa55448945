/**
 * The facts about a node and its fabric that the rules of source-table.ts depend on, and their nftables sets.
 *
 * The sets contain pools, ports and links, but no blocks: the rules ask the routing table for those. So a node that joins
 * changes no set, unless it brings a new port or is the first one on a link.
 */
import { type Cidr, cidrFamily, type Family, familyOf, type Ip } from "../../base/addr/index.ts";
import type { UdpEndpoint } from "../../kernel/index.ts";
import { backendOf, encryptedPools } from "../backends/index.ts";
import type { FabricNetwork, NodeDesired } from "../desired.ts";
import { probePorts } from "../path/path-prober.ts";
import { meshProbePort } from "../wireguard/index.ts";
import type { HostFacts } from "./host-facts.ts";
import { addressSet, type NftObject, plainSet, protocols } from "./syntax.ts";

export type SourceInput = Pick<
  NodeDesired,
  "networks" | "sharedPools" | "serviceRanges" | "publicRanges" | "tunnelPorts" | "vxlanSenders"
> &
  Partial<HostFacts> & {
    readonly self: Pick<NodeDesired["self"], "underlay" | "vxlanPort" | "wireguard">;
  };

/**
 * `raw` precedes conntrack. `translated` follows destination NAT, and is the last stage at which Linux 5.10 finds routes.
 * `opening` precedes `forward`, and sees no packets of established flows.
 */
export type Stage = "raw" | "translated" | "input" | "opening" | "forward";

export type PoolSet = keyof ReturnType<typeof poolSets>;

/** The facts for one address family and stage. */
export interface SourceScope {
  readonly stage: Stage;
  readonly family: Family;
  readonly ip: "ip" | "ip6";
  readonly sets: Readonly<Record<PoolSet, readonly Cidr[]>>;
  /** Present for the rows that only bridges have, which are repeated for each. */
  readonly segment?: { readonly bridge: string; readonly pools: readonly Cidr[] };
  readonly underlay: readonly Ip[];
  readonly serviceRanges: readonly Cidr[];
  readonly publicRanges: readonly Cidr[];
  readonly endpoints: readonly UdpEndpoint[];
  readonly hasWireguard: boolean;
}

export function sourceScopes(input: SourceInput, stage: Stage): SourceScope[] {
  const { self, serviceRanges = [], publicRanges = [], tunnelPorts } = input;
  return protocols.map(([family, ip]) => ({
    stage,
    family,
    ip,
    sets: poolSets(input, family),
    underlay: self.underlay.filter((each) => familyOf(each) === family),
    serviceRanges: serviceRanges.filter((range) => cidrFamily(range) === family),
    publicRanges: publicRanges.filter((range) => cidrFamily(range) === family),
    endpoints: endpointsOf(tunnelPorts, family),
    hasWireguard: self.wireguard !== undefined,
  }));
}

/** Returns the tunnel and probe ports of this node. */
export function ownUdpPorts({ self, tunnelPorts }: Pick<SourceInput, "self" | "tunnelPorts">): number[] {
  return [self.vxlanPort, probePorts.port, meshProbePort, ...(tunnelPorts?.own ?? [])];
}

/** The other chains of the table use these sets too. */
export function sourceSets(input: SourceInput): NftObject[] {
  const { self, tunnelPorts, sharedLinks = [] } = input;
  return [
    plainSet("shared_links", "ifname", sharedLinks),
    plainSet("own_ports", "inet_service", ownUdpPorts(input)),
    plainSet("node_ports", "inet_service", [...ownUdpPorts({ self }), ...(tunnelPorts?.reserved ?? [])]),
    ...protocols.flatMap(([family]) => [
      ...Object.entries(poolSets(input, family)).map(([name, pools]) =>
        addressSet(`${name}${family}`, family, pools),
      ),
      plainSet(
        `node_endpoints${family}`,
        [`ipv${family}_addr`, "inet_service"],
        endpointsOf(tunnelPorts, family).map(({ ip, port }) => ({ concat: [ip, port] })),
      ),
    ]),
  ];
}

function poolSets(
  { networks: all, sharedPools = [], routedPools = [], vxlanSenders }: SourceInput,
  family: Family,
) {
  const networks = all.map((network) => ({
    ...network,
    pools: network.pools.filter((pool) => cidrFamily(pool) === family),
  }));
  const poolsOf = (isMember: (network: FabricNetwork) => boolean | undefined) =>
    networks.filter(isMember).flatMap((network) => network.pools);
  const pools = poolsOf(() => true);
  const bgp = poolsOf((network) => backendOf(network)?.usesBgp);
  // In a `bgp` pool, the routes to containers of other nodes look like the host's own.
  const isShared = (pool: Cidr) =>
    !bgp.includes(pool) && (sharedPools.includes(pool) || routedPools.includes(pool));
  return {
    pools,
    shared: pools.filter(isShared),
    unshared: pools.filter((pool) => !isShared(pool)),
    masquerade: poolsOf(({ masquerade }) => masquerade),
    unmasqueraded: poolsOf(({ masquerade, policy }) => !masquerade && policy !== "internal"),
    internal: poolsOf(({ policy }) => policy === "internal"),
    direct: poolsOf((network) => !vxlanSenders?.closesDirect && backendOf(network)?.usesSharedLinks),
    bgp,
    encrypted: encryptedPools(networks),
  };
}

function endpointsOf(ports: SourceInput["tunnelPorts"], family: Family): readonly UdpEndpoint[] {
  return ports?.endpoints.filter(({ ip }) => familyOf(ip) === family) ?? [];
}

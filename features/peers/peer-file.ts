/**
 * The configuration file of a peer, for wg-quick(8) and the official apps. Pure.
 *
 * A file never updates itself. It lists only the ranges that the peer can reach, because each of them becomes a route on a
 * machine that has networks of its own. The list restricts nothing: router-filter.ts does.
 *
 * wg-quick refuses a route that another tunnel has, and all networks share the range of service addresses. A file with the
 * routes `own` therefore lists only prefixes that are longer than those of other files, and so take precedence.
 */
import {
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFamily,
  cidrFirst,
  cidrPrefix,
  fabricDomains,
  familyBits,
  familyOf,
  hostCidr,
  type Ip,
  isIp,
  parseIp,
  subnets,
} from "../../base/addr/index.ts";
import { reaches } from "../../base/reach/index.ts";
import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { shellWord, someOf } from "../../base/text/index.ts";
import type { NetworkRecord } from "../../ipam/index.ts";
import type { NodeRecord, RegistryReads } from "../../registry/index.ts";
import { peerLimits } from "./limits.ts";
import {
  hostOf,
  type PeerRecord,
  type PeerRoute,
  type PeerRoutes,
  type PeerSpec,
  splitEndpoint,
} from "./peer.ts";

/** The minimum of IPv6, so it fits every path of the fabric, and mobile networks. */
export const peerMtu = 1280;
/** Keeps the mapping of a NAT open, so that containers can reach the peer. */
const keepaliveSeconds = 25;

export interface PeerFile extends PeerRoute {
  readonly addresses: readonly Ip[];
  readonly gatewayKey: string;
  /** Absent in a network without IPv4. */
  readonly dns?: Ip;
  /** The operator's DNS domains. */
  readonly dnsDomains?: readonly string[];
}

/** `none` leaves the machine's resolver alone; `resolved` sends it the fabric's domains, and `all` every query. */
export type PeerDns = "none" | "resolved" | "all";

export interface FabricRanges {
  readonly networks: readonly Pick<NetworkRecord, "name" | "policy" | "pools">[];
  readonly serviceRanges: readonly Cidr[];
  /** By network, the addresses of the services whose instances are all in it. */
  readonly serviceAddresses: ReadonlyMap<string, readonly Ip[]>;
  readonly dnsDomains?: readonly string[] | undefined;
}

/**
 * The address under which the gateway appears to the peers of a pool: as their name server, and as the source of nodes. No
 * container gets the first address of a pool, and the gateway's own 169.254.1.1 is link-local.
 */
export function gatewayAddressIn(pool: Cidr): Ip {
  return cidrFirst(pool);
}

export function nameServerOf(addresses: readonly Ip[], { networks }: FabricRanges): Ip | undefined {
  const ip = addresses.find((each) => familyOf(each) === 4);
  const pool = ip && networks.flatMap(({ pools }) => pools).find(({ cidr }) => cidrContains(cidr, ip));
  return pool && gatewayAddressIn(pool.cidr);
}

/** Returns what the files of peers need to know about the fabric. */
export function fabricRanges(
  networks: FabricRanges["networks"],
  registry: Pick<RegistryReads, "serviceRanges" | "addressedServices" | "serviceAddresses" | "service">,
): FabricRanges {
  const networkAt = (address: string) =>
    isIp(address) &&
    networks.find(({ pools }) => pools.some(({ cidr }) => cidrContains(cidr, parseIp(address))));
  const serviceAddresses = new Map<string, Ip[]>(networks.map(({ name }) => [name, []]));
  for (const name of registry.addressedServices()) {
    const [only, ...others] = new Set(
      registry.service(name).map(({ service }) => networkAt(service.address)),
    );
    if (only && others.length === 0)
      serviceAddresses.get(only.name)?.push(...registry.serviceAddresses(name));
  }
  return { networks, serviceRanges: registry.serviceRanges, serviceAddresses };
}

/**
 * Returns a function that chooses the routes of each new peer. The first network with peers gets `all`. So does an open one,
 * because its peers reach the other open networks without a second file. For a tenant, only its own networks count.
 */
export function defaultRoutes(
  peers: readonly Pick<PeerRecord, "spec" | "issued">[],
): (network: Pick<NetworkRecord, "name" | "policy" | "labels">) => PeerRoutes {
  const withAll = new Set(peers.flatMap(({ spec, issued }) => (issued.routes ? [] : [spec.network])));
  return (network) => {
    const { name, policy } = network;
    const tenant = tenantOfNetwork(network);
    const counts = (other: string) => tenant === undefined || `${other}-`.startsWith(`${tenant}-`);
    if (!withAll.values().some(counts) || policy === "open") withAll.add(name);
    return withAll.has(name) ? "all" : "own";
  };
}

/** Returns the route that a file issued now has. `port` is the one on which the gateway listens. */
export function currentRoute(
  spec: PeerSpec,
  addresses: readonly Ip[],
  gateway: { readonly node: NodeRecord; readonly port: number },
  ranges: FabricRanges,
  routes: PeerRoutes = "all",
): PeerRoute {
  const { fabric, address } = gateway.node;
  const own = fabric?.wireguard?.publicAddress?.ip ?? fabric?.underlay[0];
  const { host = own ? hostOf(own) : address, port = gateway.port } =
    splitEndpoint(spec.endpoint ?? "") ?? {};
  const families = new Set(addresses.map(familyOf));
  const allowed = rangesOf(spec.network, ranges, routes).filter((range) => families.has(cidrFamily(range)));
  return { endpoint: `${host}:${port}`, allowed, ...(routes === "own" && { routes }) };
}

function rangesOf(network: string, ranges: FabricRanges, routes: PeerRoutes): readonly Cidr[] {
  const { networks, serviceRanges, serviceAddresses } = ranges;
  const own = networks.find(({ name }) => name === network);
  const isOpen = own?.policy === "open";
  const pools = networks
    .filter((other) => other === own || (routes === "all" && own && reaches(own, other)))
    .flatMap((each) => each.pools.map(({ cidr }) => cidr));
  if (routes === "all") return [...pools, ...serviceRanges];
  const services = serviceAddresses.get(network) ?? [];
  return [
    // The file of another open network lists the whole pools.
    ...(isOpen ? pools.flatMap(halves) : pools),
    ...(services.length > peerLimits.peerServiceRoutesMax
      ? serviceRanges
      : services.map((ip) => hostCidr(ip))),
  ];
}

function halves(pool: Cidr): Cidr[] {
  return [...subnets(pool, Math.min(cidrPrefix(pool) + 1, familyBits(cidrFamily(pool))))];
}

/** Returns what an issued file lacks. A range that is no longer in use does no harm. */
export function whyOutdated(issued: PeerRoute, current: PeerRoute): string | undefined {
  const lacking = current.allowed.filter(
    (range) => !issued.allowed.some((listed) => cidrContainsCidr(listed, range)),
  );
  const reasons = [
    ...(issued.endpoint === current.endpoint ? [] : [`the gateway is now at ${current.endpoint}`]),
    ...(lacking.length === 0 ? [] : [`AllowedIPs lacks ${someOf(lacking)}`]),
  ];
  return reasons.length === 0 ? undefined : reasons.join(", and ");
}

/** Without `privateKey`, the file has a place for it. Only `resolved` adds a key that the apps refuse. */
export function printPeerFile(file: PeerFile, dns: PeerDns, privateKey = "YOUR_PRIVATE_KEY"): string {
  const domains = fabricDomains(file.dnsDomains).map((domain) => shellWord(`~${domain}`));
  const ofDns = {
    none: `# The fabric's name server is ${file.dns}.`,
    resolved: `PostUp = resolvectl dns %i ${file.dns}; resolvectl domain %i ${domains.join(" ")}`,
    all: `DNS = ${file.dns}`,
  };
  return [
    "[Interface]",
    `PrivateKey = ${privateKey}`,
    `Address = ${file.addresses.map((ip) => hostCidr(ip)).join(", ")}`,
    `MTU = ${peerMtu}`,
    ...(file.dns === undefined ? [] : [ofDns[dns]]),
    "",
    "[Peer]",
    `PublicKey = ${file.gatewayKey}`,
    `Endpoint = ${file.endpoint}`,
    `AllowedIPs = ${file.allowed.join(", ")}`,
    `PersistentKeepalive = ${keepaliveSeconds}`,
  ].join("\n");
}

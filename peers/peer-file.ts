/**
 * The configuration file of a peer, for wg-quick(8) and the official apps. Pure.
 *
 * A file never updates itself. It lists only the ranges that the peer can reach, because each of them becomes a route on a
 * machine that has networks of its own. The list restricts nothing: router-filter.ts does.
 */
import {
  type Cidr,
  cidrContains,
  cidrFamily,
  cidrFirst,
  familyOf,
  hostCidr,
  type Ip,
} from "../base/addr/index.ts";
import { someOf } from "../base/text/index.ts";
import type { NetworkRecord } from "../ipam/index.ts";
import type { NodeRecord } from "../registry/index.ts";
import { hostOf, type PeerRoute, type PeerSpec, splitEndpoint } from "./peer.ts";

/** The minimum of IPv6, so it fits every path of the fabric, and mobile networks. */
export const peerMtu = 1280;
/** Keeps the mapping of a NAT open, so that containers can reach the peer. */
const keepaliveSeconds = 25;

export interface PeerFile extends PeerRoute {
  readonly addresses: readonly Ip[];
  readonly gatewayKey: string;
  /** Absent in a network without IPv4. */
  readonly dns?: Ip;
}

/** `none` leaves the machine's resolver alone; `resolved` sends it the fabric's domains, and `all` every query. */
export type PeerDns = "none" | "resolved" | "all";

export interface FabricRanges {
  readonly networks: readonly Pick<NetworkRecord, "name" | "policy" | "pools">[];
  readonly serviceRanges: readonly Cidr[];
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

/** Returns the route that a file issued now has. `port` is the one on which the gateway listens. */
export function currentRoute(
  spec: PeerSpec,
  addresses: readonly Ip[],
  gateway: { readonly node: NodeRecord; readonly port: number },
  { networks, serviceRanges }: FabricRanges,
): PeerRoute {
  const { fabric, address } = gateway.node;
  const own = fabric?.wireguard?.publicAddress?.ip ?? fabric?.underlay[0];
  const { host = own ? hostOf(own) : address, port = gateway.port } =
    splitEndpoint(spec.endpoint ?? "") ?? {};
  const isOpen = networks.find(({ name }) => name === spec.network)?.policy === "open";
  const reached = networks.filter(
    ({ name, policy }) => name === spec.network || (isOpen && policy === "open"),
  );
  const families = new Set(addresses.map(familyOf));
  const ranges = [...reached.flatMap(({ pools }) => pools.map(({ cidr }) => cidr)), ...serviceRanges];
  return { endpoint: `${host}:${port}`, allowed: ranges.filter((range) => families.has(cidrFamily(range))) };
}

/** Returns what an issued file lacks. A range that is no longer in use does no harm. */
export function whyOutdated(issued: PeerRoute, current: PeerRoute): string | undefined {
  const lacking = current.allowed.filter((range) => !issued.allowed.includes(range));
  const reasons = [
    ...(issued.endpoint === current.endpoint ? [] : [`the gateway is now at ${current.endpoint}`]),
    ...(lacking.length === 0 ? [] : [`AllowedIPs lacks ${someOf(lacking)}`]),
  ];
  return reasons.length === 0 ? undefined : reasons.join(", and ");
}

/** Without `privateKey`, the file has a place for it. Only `resolved` adds a key that the apps refuse. */
export function printPeerFile(file: PeerFile, dns: PeerDns, privateKey = "YOUR_PRIVATE_KEY"): string {
  const ofDns = {
    none: `# The fabric's name server is ${file.dns}.`,
    resolved: `PostUp = resolvectl dns %i ${file.dns}; resolvectl domain %i '~consul' '~heddle'`,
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

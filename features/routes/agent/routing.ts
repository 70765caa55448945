/**
 * What one node does for the routes of the fabric: the input of its kernel entries, packet filter and WireGuard peers. Pure.
 *
 * A node takes part in a route as its gateway, as a relay, or because it has clients. Other nodes get nothing of it.
 */
import {
  type Cidr,
  cidrFamily,
  cidrOverlaps,
  hostCidr,
  isLinkLocal,
  rangeWithout,
} from "../../../base/addr/index.ts";
import type { FabricView } from "../../../daemon/agent/index.ts";
import type { NetworkRecord } from "../../../ipam/index.ts";
import { backendOf } from "../../../overlay/index.ts";
import type { FabricIdentity } from "../../../registry/index.ts";
import { admittedNetworks, hasTunnels, poolsFor, type RouteRecord, whyLostGateway } from "../route.ts";
import type { TransitAddress } from "../transit-addresses.ts";
import type { ExitGuard, HostWays, Way, WayPart } from "./host-ways.ts";

/** A route in which this node takes part. */
export interface Involvement {
  readonly route: RouteRecord;
  readonly networks: readonly NetworkRecord[];
  /** The nodes of `via` that can be gateways, in order. */
  readonly gateways: readonly string[];
  readonly isRelay: boolean;
  /** The host's own packets take the route. On a gateway, they do so only while its containers use another one. */
  readonly capturesHost: boolean;
}

export interface NodeRoute {
  readonly range: Cidr;
  /** `exit`: the packets from the tunnels leave here. A gateway that does not reach the range is a client of the others. */
  readonly role: "exit" | "relay" | "client";
  /** The other node to which this one sends. An exit has one if its own containers began with that gateway. */
  readonly gateway?: string | undefined;
  /** The route names this node as a gateway. */
  readonly isGateway: boolean;
  /** Present on a gateway that reaches the range. `impaired` sends its clients to a spare. */
  readonly answer?: "sound" | "impaired" | undefined;
  /** The parts of a new range to which this node's packets do not take the route yet. */
  readonly held: readonly Cidr[];
  /** On an exit: the only links by which the packets may leave. Absent: any. */
  readonly guard?: ExitGuard | undefined;
  /** On an exit: the source addresses, if masquerading would choose others than the host's routes. */
  readonly translations: readonly WayPart[];
  /** On an exit: the bridges that the tunnels' packets may enter. Any other has guests, which the range covers only by chance. */
  readonly openBridges: readonly string[];
  /** On a gateway: a firewall of the host seems to drop the packets. */
  readonly isBlocked: boolean;
  readonly pools: readonly Cidr[];
  /** Those of `pools` that must use WireGuard. */
  readonly encrypted: readonly Cidr[];
  /** The admitted networks whose blocks may be routed without a tunnel. */
  readonly directNetworks: readonly string[];
  /** The transit addresses of the admitted hosts, unless this node is only a client. */
  readonly hosts: readonly Cidr[];
  /** The parts of the range to which this host's own packets take the route. */
  readonly captured: readonly Cidr[];
}

/** A range, or the pools of one, that has just lost its route. It stays guarded until its flows and prefixes are gone. */
export type RetiredRoute = Pick<NodeRoute, "range" | "pools">;

/** A node that exchanges probes with this one. */
export interface Partner extends Pick<FabricIdentity, "underlay" | "vtepMac" | "vxlanPort" | "zone"> {
  readonly name: string;
  readonly addresses: readonly Cidr[];
}

/** A connection that is translated from one of the addresses to one of the subnets goes to a published port of this host. */
export interface PublishingHost {
  readonly addresses: readonly Cidr[];
  readonly subnets: readonly Cidr[];
}

export interface Routing {
  readonly own: TransitAddress;
  readonly routes: readonly NodeRoute[];
  readonly retired: readonly RetiredRoute[];
  readonly partners: readonly Partner[];
  /** Present if a range overlaps a bridge with guests, such as Docker's. */
  readonly publishing?: PublishingHost | undefined;
  /** This node forwards the probes of other nodes, and their packets to the gateway of its own choice. */
  readonly isRelay: boolean;
  /** A node without a tunnel in the desired state may get VXLAN. That is never so between sites. */
  readonly isOneSite: boolean;
}

export interface RoutingInput {
  readonly self: string;
  readonly view: FabricView;
  readonly transit: ReadonlyMap<string, TransitAddress>;
  readonly involvements: readonly Involvement[];
  /** The routes of earlier results, as far as they may have left something behind. */
  readonly former: readonly RetiredRoute[];
  /** The addresses that the host must keep reaching by itself. */
  readonly uncaptured: readonly Cidr[];
  readonly isOneSite: boolean;
  /** The ranges that a firewall of the host blocks. */
  readonly blocked: readonly Cidr[];
  readonly host: Pick<HostWays, "addresses" | "bridges">;
  wayTo(range: Cidr): Way | undefined;
  readonly held: ReadonlyMap<Cidr, readonly Cidr[]>;
  /** Returns this node's own name if it uses its own exit. */
  gatewayOf(involvement: Involvement): string | undefined;
}

/** Returns a pool that the route would take from the fabric. Servers refuse both, unless they arrive at once. */
export function overlappedPool({ range }: RouteRecord, { pools }: FabricView): Cidr | undefined {
  return pools.find((pool) => cidrOverlaps(pool, range));
}

/** `used` names the networks in which this node has addresses. */
export function involvementsOf(
  self: string,
  routes: readonly RouteRecord[],
  view: FabricView,
  used: ReadonlySet<string>,
): Involvement[] {
  const { wireguard, tenant } = view.nodes.get(self)?.fabric ?? {};
  const isRelay = wireguard?.isRelay === true && !wireguard.isRelayRefused && tenant === undefined;
  return routes.flatMap((route) => {
    if (overlappedPool(route, view)) return [];
    const networks = admittedNetworks(route, view.networks.values()).filter(hasTunnels);
    const gateways = route.via.filter((name) => !whyLostGateway(route, name, view.nodes.get(name)));
    const isGateway = gateways.includes(self);
    const capturesHost = route.nodes && tenant === undefined;
    const takesPart = isGateway || isRelay || capturesHost || networks.some(({ name }) => used.has(name));
    return takesPart ? [{ route, networks, gateways, isRelay, capturesHost }] : [];
  });
}

/** Returns undefined if the node has nothing to do. */
export function planRouting(input: RoutingInput): Routing | undefined {
  const { self, transit, involvements, former, isOneSite } = input;
  const own = transit.get(self);
  const routes = involvements.map((each) => nodeRoute(each, input));
  const retired = former.flatMap(({ range, pools }) => {
    const current = routes.find((route) => route.range === range);
    const lost = pools.filter((pool) => !current?.pools.includes(pool));
    return current && lost.length === 0 ? [] : [{ range, pools: lost }];
  });
  if (!own || routes.length + retired.length === 0) return undefined;
  const isRelay = involvements.some((each) => each.isRelay);
  const publishing = publishingHost(input);
  return { own, routes, retired, partners: partnersOf(input), publishing, isRelay, isOneSite };
}

function publishingHost({ host, involvements }: RoutingInput): PublishingHost | undefined {
  const subnets = host.bridges.guestSubnets.filter((subnet) =>
    involvements.some(({ route }) => cidrOverlaps(route.range, subnet)),
  );
  if (subnets.length === 0) return undefined;
  // Every container's link has such an address, and each change of the list costs a pass.
  const addresses = [...host.addresses].filter((ip) => !isLinkLocal(ip)).map(hostCidr);
  return { addresses: addresses.toSorted(), subnets: subnets.toSorted() };
}

/** True if the node's own containers reach the range through a tunnel, or not at all. */
export function usesTunnel({ role, gateway }: NodeRoute): boolean {
  return role !== "exit" || gateway !== undefined;
}

/** Returns the prefixes that WireGuard must send to each member, besides its blocks. */
export function meshPrefixes(routing: Routing | undefined): ReadonlyMap<string, readonly Cidr[]> {
  const { partners = [], routes = [] } = routing ?? {};
  const rangesOf = (node: string) =>
    routes.flatMap(({ range, gateway }) => (gateway === node ? [range] : []));
  return new Map(partners.map(({ name, addresses }) => [name, [...addresses, ...rangesOf(name)]]));
}

function nodeRoute(involvement: Involvement, input: RoutingInput): NodeRoute {
  const { route, networks, gateways, isRelay, capturesHost } = involvement;
  const { range } = route;
  const chosen = input.gatewayOf(involvement);
  const isGateway = gateways.includes(input.self);
  const found = isGateway ? input.wayTo(range) : undefined;
  const hasExit = found !== undefined && found.problem === undefined;
  // A relay cannot tell the packets for its own exit from those for another gateway.
  const role = isRelay && chosen !== input.self ? "relay" : hasExit ? "exit" : "client";
  const isBlocked = input.blocked.includes(range);
  const held = input.held.get(range) ?? [];
  const isImpaired = isBlocked || (role === "relay" && held.length === 0);
  const poolsOf = (some: readonly NetworkRecord[]) => some.flatMap((network) => poolsFor(range, network));
  const isOperators = (name: string) => input.view.nodes.get(name)?.fabric?.tenant === undefined;
  const hosts =
    route.nodes && role !== "client" ? [...input.transit].filter(([name]) => isOperators(name)) : [];
  const way = role === "exit" ? found : undefined;
  const gateway = chosen === input.self ? undefined : chosen;
  const isCaptured = capturesHost && (!isGateway || gateway !== undefined);
  return {
    range,
    role,
    gateway,
    isGateway,
    answer: hasExit ? (isImpaired ? "impaired" : "sound") : undefined,
    held,
    guard: way?.guard,
    translations: (way?.problem === undefined && way?.translations) || [],
    openBridges:
      way && way.problem === undefined ? [...new Set([way.link, ...input.host.bridges.toLans])] : [],
    isBlocked,
    pools: poolsOf(networks),
    encrypted: poolsOf(networks.filter((network) => backendOf(network)?.encrypts)),
    directNetworks: networks.filter((network) => backendOf(network)?.usesSharedLinks).map(({ name }) => name),
    hosts: hosts.map(([, address]) => hostCidr(address[cidrFamily(range)])),
    captured: isCaptured ? rangeWithout(range, [...input.uncaptured, ...held]) : [],
  };
}

/** A client knows only its gateways. A gateway or a relay answers every node. */
function partnersOf({ self, view, transit, involvements }: RoutingInput): Partner[] {
  const servesAll = involvements.some(({ gateways, isRelay }) => isRelay || gateways.includes(self));
  const names = new Set(servesAll ? transit.keys() : involvements.flatMap(({ gateways }) => gateways));
  const hasIpv6Hosts = involvements.some(({ route }) => route.nodes && cidrFamily(route.range) === 6);
  return [...names].flatMap((name) => {
    const fabric = view.nodes.get(name)?.fabric;
    const address = transit.get(name);
    if (name === self || !fabric || !address || fabric.isRevoked) return [];
    const { underlay, vtepMac, vxlanPort, zone } = fabric;
    const addresses = [address[4], ...(servesAll && hasIpv6Hosts ? [address[6]] : [])].map(hostCidr);
    return [{ name, underlay, vtepMac, vxlanPort, zone, addresses }];
  });
}

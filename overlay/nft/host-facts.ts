/** The facts about the host's own links and routes that the rules of source-table.ts, isolation.ts and separation.ts need. Pure. */
import {
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFromIp,
  cidrPrefix,
  familyOf,
  hostCidr,
} from "../../base/addr/index.ts";
import type { Link } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import { hostMetricMax, hostPrefix, isOurs } from "../entry/ownership.ts";
import type { TablesObserved } from "../observed/observed.ts";

export interface HostFacts {
  /** Names of the links on which other nodes are neighbours. */
  readonly sharedLinks: readonly string[];
  /** Pools into which the host has routes of its own, such as those of another plugin that uses Heddle's addresses. */
  readonly routedPools: readonly Cidr[];
  /** Names of the links that lead to other machines. Empty without a `separate` network. */
  readonly uplinks: readonly string[];
  /** Names of the uplinks, and of the links to further LANs and VPNs. */
  readonly outerLinks: readonly string[];
}

/** A subnet on a bridge of another program that has only guests of this host, such as docker0 or virbr0. */
export interface HostBridge {
  readonly link: string;
  readonly subnet: Cidr;
}

type Observed = Pick<TablesObserved, "links" | "addresses" | "paths" | "foreign" | "hostRouting">;

/** The kinds of links by which containers and virtual machines join a bridge, and one that keeps an empty bridge up. */
const guestPorts = ["veth", "netkit", "tun", "dummy"];

/** There may be 10,000 paths, and they rarely change. */
const neighbourLinks = new WeakMap<Observed["paths"], ReadonlySet<number>>();

export function hostFacts(
  { self, networks, delegatedPools = [] }: Pick<NodeDesired, "self" | "networks" | "delegatedPools">,
  observed: Observed,
): HostFacts {
  // Linux adds a route for each IPv6 address, also for the node's own one in a pool.
  const devices = new Set(observed.links.filter(isOurs).map(({ index }) => index));
  const own = observed.addresses
    .filter(({ linkIndex }) => devices.has(linkIndex))
    .map(({ ip }) => hostCidr(ip));
  const routes = [...observed.foreign].flatMap(([to, metric]) =>
    metric <= hostMetricMax && !own.includes(to) ? [to] : [],
  );
  const pools = networks.flatMap((network) => network.pools);
  return {
    sharedLinks: sharedLinks(self, observed),
    routedPools: pools.filter(
      (pool) => delegatedPools.includes(pool) || routes.some((to) => cidrContainsCidr(pool, to)),
    ),
    uplinks: networks.some(({ separate }) => separate) ? uplinks(self, observed) : [],
    outerLinks: outerLinks(self, observed),
  };
}

export function hostBridges(self: NodeDesired["self"], observed: Observed): HostBridge[] {
  const exempt = uplinks(self, observed);
  return observed.links
    .filter((link) => link.detail.kind === "bridge" && !isOurs(link) && !exempt.includes(link.name))
    .flatMap(({ name, index }) =>
      observed.addresses
        .filter(({ linkIndex }) => linkIndex === index)
        .map(({ ip, prefix }) => ({ link: name, subnet: cidrFromIp(ip, prefix) })),
    );
}

/** True for a port of a bridge that leads to a container or a virtual machine, and not to a LAN. */
export function isGuestPort({ detail }: Link): boolean {
  return guestPorts.includes(detail.kind === "other" ? detail.type : detail.kind);
}

/** An uplink has the node's address, a default route or the path to another node, or is a bridge with a port to a LAN. */
function uplinks({ underlay }: NodeDesired["self"], observed: Observed): string[] {
  const { links, addresses, paths, hostRouting } = observed;
  const indexes = new Set([
    ...addresses.flatMap(({ ip, linkIndex }) => (underlay.includes(ip) ? [linkIndex] : [])),
    ...hostRouting.routes.flatMap(({ to, linkIndex }) => (cidrPrefix(to) === 0 ? [linkIndex] : [])),
    ...paths.values().map(({ linkIndex }) => linkIndex),
    ...links.flatMap((link) => (isGuestPort(link) ? [] : [link.masterIndex])),
  ]);
  return links.filter((link) => !isOurs(link) && indexes.has(link.index)).map(({ name }) => name);
}

/** Containers of other programs are behind a bridge, or behind a veth pair without a subnet. */
function outerLinks(self: NodeDesired["self"], observed: Observed): string[] {
  const prefixes = new Map(
    observed.addresses.flatMap(({ ip, linkIndex, prefix }) =>
      familyOf(ip) === 4 ? [[linkIndex, prefix]] : [],
    ),
  );
  const further = observed.links.filter((link) => {
    const prefix = prefixes.get(link.index);
    const { kind } = link.detail;
    return prefix !== undefined && !isOurs(link) && kind !== "bridge" && (kind !== "veth" || prefix < 32);
  });
  return [...uplinks(self, observed), ...further.map(({ name }) => name)].filter(
    (name) => name !== "lo" && !name.startsWith(hostPrefix),
  );
}

/** Linux answers ARP for an address on each link in its subnet, so packets of a neighbour may arrive on any of those. */
function sharedLinks({ underlay }: NodeDesired["self"], { links, addresses, paths }: Observed): string[] {
  const toNeighbours =
    neighbourLinks.get(paths) ??
    new Set(paths.values().flatMap(({ via, linkIndex }) => (via === undefined ? [linkIndex] : [])));
  neighbourLinks.set(paths, toNeighbours);
  const subnets = addresses
    .filter(({ ip, linkIndex }) => toNeighbours.has(linkIndex) && underlay.includes(ip))
    .map(({ ip, prefix }) => cidrFromIp(ip, prefix));
  const inSubnet = addresses.filter(({ ip }) => subnets.some((subnet) => cidrContains(subnet, ip)));
  const indexes = new Set([...toNeighbours, ...inSubnet.map(({ linkIndex }) => linkIndex)]);
  return links.filter(({ index }) => indexes.has(index)).map(({ name }) => name);
}

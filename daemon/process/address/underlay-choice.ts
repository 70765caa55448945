/**
 * Selects the host's addresses at which other nodes reach it, at most one per address family. Pure.
 *
 * The node uses the addresses of the link that leads to the servers, which usually has the default route. It keeps them while
 * the link has them: a second address does not change them. Neither does a VPN that takes over all traffic, because the
 * other nodes are seldom behind it. Without a default route the node keeps its previous address, or else uses any
 * address that does not belong to a container network.
 */
import {
  cidrContains,
  cidrFromIp,
  type Family,
  familyOf,
  type Ip,
  isLinkLocal,
  isLoopback,
} from "../../../base/addr/index.ts";
import type { Address, Link, Route, RoutePath } from "../../../kernel/index.ts";
import { isOurs } from "../../../overlay/index.ts";

export interface HostNetwork {
  readonly links: readonly Link[];
  readonly addresses: readonly Address[];
  /** Routes of the main table; only default routes are used, and only if `paths` lead into a tunnel. */
  readonly routes: readonly Route[];
  /** The kernel's route to an arbitrary external address, including policy routing. */
  readonly paths: Readonly<Partial<Record<Family, RoutePath>>>;
  /** The source addresses of the kernel's routes to the servers. */
  readonly sources?: readonly Ip[];
}

const families = [4, 6] as const;
const tunnels: readonly string[] = ["tun", "wireguard"];
/** The names that Docker, podman, CNI, libvirt and LXC give their bridges. Other hosts have the same addresses on theirs. */
const guestBridge =
  /^(docker_gwbridge|br-[0-9a-f]{12}|(docker|(cni-)?podman|cni|nerdctl|virbr|lx[cd]br|incusbr)\d+)$/;
const defaultRoutes = { 4: "0.0.0.0/0", 6: "::/0" } as const;

export interface UnderlayChoice {
  /** Empty when the host has addresses only on loopback and on the bridges of its guests. */
  readonly addresses: readonly Ip[];
  /** True if the address is new and was chosen without a default route. */
  readonly isGuess: boolean;
}

export function chooseUnderlay(host: HostNetwork, current: readonly Ip[]): UnderlayChoice {
  const direct = directAddresses(host, current);
  if (direct.length > 0) return { addresses: direct, isGuess: false };
  const found = families.flatMap((family) => uplinkAddress(family, host, current) ?? []);
  if (found.length > 0) return { addresses: found, isGuess: false };
  const [other] = usable(host)
    .filter(
      ({ linkIndex }) => !guestBridge.test(host.links.find(({ index }) => index === linkIndex)?.name ?? ""),
    )
    .toSorted((a, b) => rank(host, a) - rank(host, b));
  return { addresses: other ? [other.ip] : [], isGuess: true };
}

/** Both families come from that link, because other nodes prefer IPv4 and may not reach the default route's address. */
function directAddresses(host: HostNetwork, current: readonly Ip[]): readonly Ip[] {
  const { sources = [], paths } = host;
  const chosen = sources.find((ip) => current.includes(ip)) ?? sources[0];
  if (chosen === undefined || chosen === paths[familyOf(chosen)]?.source) return [];
  const source = stableBeside(host, chosen);
  const on = usable(host).filter(({ linkIndex }) => linkIndex === source?.linkIndex);
  const candidates = [...on.filter(({ ip }) => current.includes(ip)), ...(source ? [source] : []), ...on];
  return families.flatMap((family) => candidates.find(({ ip }) => familyOf(ip) === family)?.ip ?? []);
}

/** Returns the address itself, or for a temporary one the lasting address of the same subnet. */
function stableBeside(host: HostNetwork, ip: Ip | undefined): Address | undefined {
  const given = host.addresses.find((each) => each.ip === ip);
  if (!given) return undefined;
  const subnet = cidrFromIp(given.ip, given.prefix);
  const isBeside = (each: Address) => each.linkIndex === given.linkIndex && cidrContains(subnet, each.ip);
  return usable(host).find((each) => (given.isUnstable ? isBeside(each) : each === given));
}

function uplinkAddress(family: Family, host: HostNetwork, current: readonly Ip[]): Ip | undefined {
  const previous = current.find((ip) => familyOf(ip) === family && !isLoopback(ip));
  const isPrevious = ({ ip }: Address) => ip === previous;
  const path = host.paths[family];
  const route = defaultRoute(family, host);
  const linkIndex = route?.linkIndex ?? path?.linkIndex;
  if (linkIndex === undefined) return usable(host).find(isPrevious)?.ip;
  const on = usable(host).filter((each) => each.linkIndex === linkIndex && familyOf(each.ip) === family);
  if (on.some(isPrevious)) return previous;
  const source = stableBeside(host, path?.source);
  if (source?.linkIndex === linkIndex) return source.ip;
  // Hosts that run BGP have their address on loopback. Other links without an address only borrow their source address.
  if (on.length === 0) return isLocalLink(host, source) ? source?.ip : undefined;
  const via = route?.via;
  const beside = on.find(({ ip, prefix }) => via !== undefined && cidrContains(cidrFromIp(ip, prefix), via));
  return route?.source ?? (beside ?? on[0])?.ip;
}

/** Returns the default route with the lowest metric; that of a tunnel only if there is no other. */
function defaultRoute(family: Family, { links, routes }: HostNetwork): Route | undefined {
  const byIndex = new Map(links.map((link) => [link.index, link]));
  const weight = ({ linkIndex = 0, metric = 0 }: Route) =>
    metric + (isTunnel(byIndex.get(linkIndex)) ? 2 ** 32 : 0);
  return routes
    .filter(({ to, type, linkIndex }) => to === defaultRoutes[family] && type === "unicast" && linkIndex)
    .toSorted((a, b) => weight(a) - weight(b))[0];
}

export function isTunnel(link: Link | undefined): boolean {
  return link?.detail.kind === "other" && tunnels.includes(link.detail.type);
}

function isLocalLink({ links }: HostNetwork, address: Address | undefined): boolean {
  const link = links.find(({ index }) => index === address?.linkIndex);
  return link?.name === "lo" || (link?.detail.kind === "other" && link.detail.type === "dummy");
}

/** Returns the lasting addresses that other hosts may reach, except the fabric's own. */
function usable({ links, addresses }: HostNetwork): readonly Address[] {
  const own = new Set(links.filter(isOurs).map(({ index }) => index));
  return addresses.filter(
    ({ ip, linkIndex, isUnstable }) =>
      !isUnstable && !isLoopback(ip) && !isLinkLocal(ip) && !own.has(linkIndex),
  );
}

/** Ranks bridges last, because most belong to container systems. */
function rank({ links }: HostNetwork, { linkIndex }: Address): number {
  return links.find(({ index }) => index === linkIndex)?.detail.kind === "bridge" ? 1 : 0;
}

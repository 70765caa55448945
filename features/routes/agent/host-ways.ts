/**
 * Reads how the host itself reaches the ranges for which it is a gateway. It sends nothing, so it knows only its own routes and
 * the state of its links.
 */
import {
  type Cidr,
  cidrContains,
  cidrContainsCidr,
  cidrFirst,
  cidrFromIp,
  cidrLast,
  cidrOverlaps,
  cidrPrefix,
  familyOf,
  type Ip,
  isLinkLocal,
  rangeWithout,
  samplesOf,
} from "../../../base/addr/index.ts";
import { type Address, chosenRoute, type Kernel, type Link, type Route } from "../../../kernel/index.ts";
import { isGuestPort, isOurs, routeProtocol } from "../../../overlay/index.ts";
import { replyMark } from "./marks.ts";
import { isMasqueradeSource } from "./masquerade-source.ts";

/** A route of the host to a part of the range, such as that of a LAN in a site's wider range. */
export interface WayPart {
  readonly to: Cidr;
  readonly link: string;
  readonly source?: Ip | undefined;
  /** The route prescribes `source`, and masquerading would choose another address. */
  readonly isPinned?: boolean;
}

export type Way =
  | {
      readonly link: string;
      readonly source?: Ip | undefined;
      /** No route but the default one covers the range. */
      readonly isDefaultRoute: boolean;
      /** The link is a bridge on which only the host's own containers or virtual machines can answer. */
      readonly reachesOnlyGuests?: boolean;
      readonly parts: readonly WayPart[];
      /** The ways with their source addresses, the longest prefix first. Absent if masquerading chooses the same ones. */
      readonly translations?: readonly WayPart[] | undefined;
      /** Absent if the default route serves the whole range. */
      readonly guard?: ExitGuard | undefined;
      readonly problem?: undefined;
    }
  /** `problem` completes "gateway NAME …". `isLost`: the operator can accept the host's present routes. */
  | { readonly problem: string; readonly isLost?: true; readonly guard?: undefined };

/** The links of the host's routes to these ranges, whose place the default route must not take. */
export interface ExitGuard {
  readonly ranges: readonly Cidr[];
  readonly links: readonly string[];
}

/** The host's Linux bridges, except Heddle's. */
export interface HostBridges {
  /** The names of those with a working port to a LAN. */
  readonly toLans: readonly string[];
  /** The subnets of the others, which have only containers or virtual machines. */
  readonly guestSubnets: readonly Cidr[];
}

export interface HostWays {
  readonly addresses: ReadonlySet<Ip>;
  /** The subnets of the links that are not Heddle's. */
  readonly subnets: readonly Cidr[];
  readonly bridges: HostBridges;
  readonly ways: ReadonlyMap<Cidr, Way>;
}

type WayKernel = Pick<Kernel, "links" | "addresses" | "routes" | "routeTo" | "hasCarrier">;

interface HostState {
  readonly kernel: WayKernel;
  /** Without Heddle's. */
  readonly links: ReadonlyMap<number, Link>;
  readonly outer: ReadonlyMap<number, Link>;
  readonly addresses: readonly Address[];
  /** Without Heddle's. */
  readonly routes: readonly Route[];
  readonly guestSubnets: readonly Cidr[];
}

/** Routes inside a range that are followed. */
const partsMax = 8;
/** Skips the route, which may capture the host's own packets. */
export const ownWay = { mark: replyMark } as const;

/** @throws KERNEL_REFUSED */
export async function readHostWays(kernel: WayKernel, ranges: readonly Cidr[]): Promise<HostWays> {
  const links = new Map((await kernel.links()).flatMap((link) => (isOurs(link) ? [] : [[link.index, link]])));
  const addresses = await kernel.addresses();
  const all = ranges.length > 0 ? await kernel.routes() : [];
  const routes = all.filter(({ protocol, type }) => protocol !== routeProtocol && type === "unicast");
  const outer = outerLinks(kernel, links, addresses);
  const subnetsOf = (isWanted: (linkIndex: number) => boolean) =>
    addresses.filter(({ linkIndex }) => isWanted(linkIndex)).map(({ ip, prefix }) => cidrFromIp(ip, prefix));
  const isBridge = (index: number) => links.get(index)?.detail.kind === "bridge";
  const guestSubnets = subnetsOf((index) => isBridge(index) && !outer.has(index));
  const host = { kernel, links, outer, addresses, routes, guestSubnets };
  const ways = new Map<Cidr, Way>();
  for (const range of ranges) ways.set(range, await wayTo(range, host));
  return {
    addresses: new Set(addresses.map(({ ip }) => ip)),
    subnets: subnetsOf((index) => links.has(index)),
    bridges: {
      toLans: [...outer.values()].flatMap(({ index, name }) => (isBridge(index) ? name : [])).toSorted(),
      guestSubnets,
    },
    ways,
  };
}

/** The links of containers and virtual machines come and go, so the loss of one is no failure of a gateway. */
function outerLinks(
  kernel: WayKernel,
  links: HostState["links"],
  addresses: readonly Address[],
): ReadonlyMap<number, Link> {
  const isOuter = (link: Link) =>
    addresses.some(({ ip, linkIndex }) => linkIndex === link.index && !isLinkLocal(ip)) &&
    !lacksLan(kernel, link, links);
  return new Map([...links].filter(([, link]) => isOuter(link)));
}

/** A bridge has a carrier while any port has one, so its virtual machines hide the loss of its cable. */
function lacksLan(kernel: WayKernel, link: Link, links: HostState["links"]): boolean {
  if (link.detail.kind !== "bridge") return false;
  return lanPorts(link, links).every(({ index }) => kernel.hasCarrier?.(index) === false);
}

function lanPorts(bridge: Link, links: HostState["links"]): Link[] {
  return [...links.values()].filter((port) => port.masterIndex === bridge.index && !isGuestPort(port));
}

/** Returns why no replies from the address can pass the link. For IPv6, Linux ignores the link's own `forwarding`. */
function linkProblem(kernel: WayKernel, { index, name, settings }: Link, ip: Ip): string | undefined {
  if (kernel.hasCarrier?.(index) === false) return `has no carrier on ${name}`;
  const isClosed = familyOf(ip) === 4 && name !== "lo" && settings?.["ipv4/forwarding"] === 0;
  return isClosed ? `does not forward on ${name}, whose sysctl \`forwarding\` is 0` : undefined;
}

/** Returns the routes that the host really takes, the first of each link before all others. */
async function partsOf(inside: readonly Route[], host: HostState): Promise<WayPart[]> {
  const { kernel, outer } = host;
  const usable = inside.filter(({ to, linkIndex = 0, isMultipath }) => {
    const link = outer.get(linkIndex);
    return !isMultipath && link && !linkProblem(kernel, link, cidrFirst(to));
  });
  const ofLinks = [...Map.groupBy(usable, ({ linkIndex }) => linkIndex).values()];
  const ordered = [
    ...ofLinks.flatMap((each) => each.slice(0, 1)),
    ...ofLinks.flatMap((each) => each.slice(1)),
  ];
  const parts: WayPart[] = [];
  for (const { to, linkIndex = 0 } of ordered.slice(0, partsMax))
    for (const ip of samplesOf(to)) {
      const path = await chosenRoute(kernel, ip, ownWay);
      if (path?.linkIndex !== linkIndex) continue;
      const isPinned = !isMasqueradeSource(ip, path, host);
      parts.push({ to, link: outer.get(linkIndex)?.name ?? "", source: path.source, isPinned });
      break;
    }
  return parts;
}

async function wayTo(range: Cidr, host: HostState): Promise<Way> {
  const { kernel, links, routes } = host;
  const overlapping = routes.filter(({ to }) => cidrPrefix(to) > 0 && cidrOverlaps(to, range));
  const covering = overlapping.filter(({ to }) => cidrContainsCidr(to, range));
  const isCovered = covering.length > 0;
  const inside = overlapping.filter(({ to }) => !cidrContainsCidr(to, range));
  const tried = new Set([
    range,
    ...rangeWithout(range, host.guestSubnets).slice(0, partsMax),
    ...(isCovered ? [] : inside.slice(0, partsMax)).map(({ to }) => to),
  ]);
  let problem: string | undefined;
  for (const ip of [...tried].flatMap(samplesOf)) {
    const path = await chosenRoute(kernel, ip, ownWay);
    const link = path && links.get(path.linkIndex);
    if (!link) continue;
    // A range of one address may be the gateway itself.
    if (link.name === "lo" && cidrFirst(range) !== cidrLast(range)) continue;
    const isOnLink = path.via === undefined;
    // A guest that is the next hop of a route, such as a VPN's container, leads further.
    const reachesOnlyGuests = lacksLan(kernel, link, links) && (isOnLink || lanPorts(link, links).length > 0);
    // The range contains such a bridge only by chance.
    if (reachesOnlyGuests && isOnLink && !covering.some(({ linkIndex }) => linkIndex === link.index))
      continue;
    problem = linkProblem(kernel, link, ip);
    if (problem !== undefined) continue;
    const parts = await partsOf(inside, host);
    const exit = { link: link.name, source: path.source };
    const isPinned = !parts.some(({ to }) => cidrContains(to, ip)) && !isMasqueradeSource(ip, path, host);
    const all = [...parts, { ...exit, to: range, isPinned }];
    const way = {
      ...exit,
      parts,
      isDefaultRoute: !isCovered && !isOnLink,
      reachesOnlyGuests,
      translations: all.some((each) => each.isPinned)
        ? all.toSorted((a, b) => cidrPrefix(b.to) - cidrPrefix(a.to))
        : undefined,
    };
    // Only the first link of a route with several next hops is known.
    const ranges = isCovered ? [range] : parts.map(({ to }) => to);
    if (ranges.length === 0 || overlapping.some(({ isMultipath }) => isMultipath)) return way;
    const names = overlapping.flatMap(({ linkIndex = 0 }) => links.get(linkIndex)?.name ?? []);
    const allowed = new Set(isCovered ? [link.name, ...names] : names);
    return { ...way, guard: { ranges, links: [...allowed].toSorted() } };
  }
  return { problem: problem ?? "has no route to the range" };
}

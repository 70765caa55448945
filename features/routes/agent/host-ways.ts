/**
 * Reads how the host itself reaches the ranges for which it is a gateway. It sends nothing, so it knows only its own routes and
 * the carrier of its links.
 */
import {
  type Cidr,
  cidrContainsCidr,
  cidrFirst,
  cidrFromIp,
  cidrLast,
  cidrOverlaps,
  cidrPrefix,
  type Ip,
  ipAdd,
  isLinkLocal,
} from "../../../base/addr/index.ts";
import { type Address, chosenRoute, type Kernel, type Link, type Route } from "../../../kernel/index.ts";
import { isGuestPort, isOurs, routeProtocol } from "../../../overlay/index.ts";

/** A route of the host to a part of the range, such as that of a LAN in a site's wider range. */
export interface WayPart {
  readonly to: Cidr;
  readonly link: string;
  readonly source?: Ip | undefined;
}

export type Way =
  | {
      readonly link: string;
      readonly source?: Ip | undefined;
      /** No route but the default one covers the range. */
      readonly isDefaultRoute: boolean;
      readonly parts: readonly WayPart[];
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
  /** The names of those with a port to a LAN. */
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

/** Routes inside a range that are followed. */
const partsMax = 8;

/** @throws KERNEL_REFUSED */
export async function readHostWays(kernel: WayKernel, ranges: readonly Cidr[]): Promise<HostWays> {
  const links = new Map((await kernel.links()).flatMap((link) => (isOurs(link) ? [] : [[link.index, link]])));
  const addresses = await kernel.addresses();
  const all = ranges.length > 0 ? await kernel.routes() : [];
  const routes = all.filter(
    ({ protocol, type, to }) => protocol !== routeProtocol && type === "unicast" && cidrPrefix(to) > 0,
  );
  const ways = new Map<Cidr, Way>();
  const outer = outerLinks([...links.values()], addresses);
  for (const range of ranges) ways.set(range, await wayTo(kernel, range, routes, links, outer));
  const subnetsOf = (isWanted: (linkIndex: number) => boolean) =>
    addresses.filter(({ linkIndex }) => isWanted(linkIndex)).map(({ ip, prefix }) => cidrFromIp(ip, prefix));
  const isBridge = (index: number) => links.get(index)?.detail.kind === "bridge";
  return {
    addresses: new Set(addresses.map(({ ip }) => ip)),
    subnets: subnetsOf((index) => links.has(index)),
    bridges: {
      toLans: [...outer.values()].flatMap(({ index, name }) => (isBridge(index) ? name : [])).toSorted(),
      guestSubnets: subnetsOf((index) => isBridge(index) && !outer.has(index)),
    },
    ways,
  };
}

/** The links of containers and virtual machines come and go, so the loss of one is no failure of a gateway. */
function outerLinks(links: readonly Link[], addresses: readonly Address[]): ReadonlyMap<number, Link> {
  const isOuter = ({ index, detail }: Link) =>
    addresses.some(({ ip, linkIndex }) => linkIndex === index && !isLinkLocal(ip)) &&
    (detail.kind !== "bridge" || links.some((port) => port.masterIndex === index && !isGuestPort(port)));
  return new Map(links.filter(isOuter).map((link) => [link.index, link]));
}

/** Returns the routes that the host really takes, the first of each link before all others. */
async function partsOf(
  kernel: WayKernel,
  inside: readonly Route[],
  outer: ReadonlyMap<number, Link>,
): Promise<WayPart[]> {
  const usable = inside.filter(
    ({ linkIndex = 0, isMultipath }) =>
      !isMultipath && outer.has(linkIndex) && kernel.hasCarrier?.(linkIndex) !== false,
  );
  const ofLinks = [...Map.groupBy(usable, ({ linkIndex }) => linkIndex).values()];
  const ordered = [
    ...ofLinks.flatMap((each) => each.slice(0, 1)),
    ...ofLinks.flatMap((each) => each.slice(1)),
  ];
  const parts: WayPart[] = [];
  for (const { to, linkIndex = 0 } of ordered.slice(0, partsMax))
    for (const ip of samplesOf(to)) {
      const path = await chosenRoute(kernel, ip);
      if (path?.linkIndex !== linkIndex) continue;
      parts.push({ to, link: outer.get(linkIndex)?.name ?? "", source: path.source });
      break;
    }
  return parts;
}

async function wayTo(
  kernel: WayKernel,
  range: Cidr,
  routes: readonly Route[],
  links: ReadonlyMap<number, Link>,
  outer: ReadonlyMap<number, Link>,
): Promise<Way> {
  const overlapping = routes.filter(({ to }) => cidrOverlaps(to, range));
  const isCovered = overlapping.some(({ to }) => cidrContainsCidr(to, range));
  const inside = overlapping.filter(({ to }) => !cidrContainsCidr(to, range));
  const tried = isCovered ? [] : inside.slice(0, partsMax);
  let problem = "has no route to the range";
  for (const ip of [range, ...tried.map(({ to }) => to)].flatMap(samplesOf)) {
    const path = await chosenRoute(kernel, ip);
    const link = path && links.get(path.linkIndex);
    if (!link) continue;
    // A range of one address may be the gateway itself.
    if (link.name === "lo" && cidrFirst(range) !== cidrLast(range)) continue;
    if (kernel.hasCarrier?.(link.index) !== false) {
      const parts = await partsOf(kernel, inside, outer);
      const way = {
        parts,
        link: link.name,
        source: path.source,
        isDefaultRoute: !isCovered && path.via !== undefined,
      };
      // Only the first link of a route with several next hops is known.
      const ranges = isCovered ? [range] : parts.map(({ to }) => to);
      if (ranges.length === 0 || overlapping.some(({ isMultipath }) => isMultipath)) return way;
      const names = overlapping.flatMap(({ linkIndex = 0 }) => links.get(linkIndex)?.name ?? []);
      const allowed = new Set(isCovered ? [link.name, ...names] : names);
      return { ...way, guard: { ranges, links: [...allowed].toSorted() } };
    }
    problem = `has no carrier on ${link.name}`;
  }
  return { problem };
}

/** One of the two may be the host's own address. */
function samplesOf(range: Cidr): Ip[] {
  const first = cidrFirst(range);
  const last = cidrLast(range);
  return first === last ? [first] : [ipAdd(first, 1), ipAdd(last, -1)];
}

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
} from "../../../base/addr/index.ts";
import { chosenRoute, type Kernel, type Link, type Route } from "../../../kernel/index.ts";
import { isOurs, routeProtocol } from "../../../overlay/index.ts";

export type Way =
  | {
      readonly link: string;
      readonly source?: Ip | undefined;
      /** No route but the default one covers the range. */
      readonly isDefaultRoute: boolean;
      /** The links of all routes to the range, if the default route must not take their place. */
      readonly links?: readonly string[];
      readonly problem?: undefined;
    }
  /** `problem` completes "gateway NAME …". */
  | { readonly problem: string; readonly links?: undefined };

export interface HostWays {
  readonly addresses: ReadonlySet<Ip>;
  /** The subnets of the links that are not Heddle's. */
  readonly subnets: readonly Cidr[];
  readonly ways: ReadonlyMap<Cidr, Way>;
}

type WayKernel = Pick<Kernel, "links" | "addresses" | "routes" | "routeTo" | "hasCarrier">;

/** Routes inside a range that are tried if the range as a whole has none. */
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
  for (const range of ranges) ways.set(range, await wayTo(kernel, range, routes, links));
  return {
    addresses: new Set(addresses.map(({ ip }) => ip)),
    subnets: addresses
      .filter(({ linkIndex }) => links.has(linkIndex))
      .map(({ ip, prefix }) => cidrFromIp(ip, prefix)),
    ways,
  };
}

async function wayTo(
  kernel: WayKernel,
  range: Cidr,
  routes: readonly Route[],
  links: ReadonlyMap<number, Link>,
): Promise<Way> {
  const overlapping = routes.filter(({ to }) => cidrOverlaps(to, range));
  const isCovered = overlapping.some(({ to }) => cidrContainsCidr(to, range));
  const parts = isCovered ? [] : overlapping.slice(0, partsMax);
  let problem = "has no route to the range";
  for (const ip of [range, ...parts.map(({ to }) => to)].flatMap(samplesOf)) {
    const path = await chosenRoute(kernel, ip);
    const link = path && links.get(path.linkIndex);
    if (!link) continue;
    // A range of one address may be the gateway itself.
    if (link.name === "lo" && cidrFirst(range) !== cidrLast(range)) continue;
    if (kernel.hasCarrier?.(link.index) !== false) {
      const way = {
        link: link.name,
        source: path.source,
        isDefaultRoute: !isCovered && path.via !== undefined,
      };
      // Only the first link of a route with several next hops is known.
      if (!isCovered || overlapping.some(({ isMultipath }) => isMultipath)) return way;
      const names = overlapping.flatMap(({ linkIndex = 0 }) => links.get(linkIndex)?.name ?? []);
      return { ...way, links: [...new Set([link.name, ...names])].toSorted() };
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

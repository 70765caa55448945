/**
 * Decides for which ranges this gateway is an exit. Pure.
 *
 * When a LAN's link goes down, its route disappears and the default route takes over, which leads to strangers. So a gateway that
 * has had a route to a range, or to a part of it, never falls back to the default route, until the operator accepts that.
 * Likewise, a gateway that has reached the range outside never takes a bridge with only its own guests for the range.
 */
import type { Cidr } from "../../../base/addr/index.ts";
import type { RouteRecord } from "../route.ts";
import type { Way } from "./host-ways.ts";

/** The routes of its own that the host has had to a range, since the operator last accepted its ways. */
interface KnownWays extends Pick<RouteRecord, "range" | "waysAcceptedAtMs"> {
  readonly hadRoute: boolean;
  /** One of its ways has led to other machines. */
  readonly hadOuterWay: boolean;
  /** The links that have led to parts of the range. */
  readonly partLinks: readonly string[];
}

export class Exits {
  #specific: readonly KnownWays[];
  #ways: ReadonlyMap<Cidr, Way> = new Map();

  constructor(specific: readonly KnownWays[]) {
    this.#specific = specific;
  }

  /** The argument for the next process. */
  get specific(): readonly KnownWays[] {
    return this.#specific;
  }

  /** Returns undefined until the host's routes to the range have been read. */
  wayTo(range: Cidr): Way | undefined {
    return this.#ways.get(range);
  }

  follow(routes: readonly RouteRecord[], found: ReadonlyMap<Cidr, Way>): void {
    const ways = new Map<Cidr, Way>();
    this.#specific = routes.map(({ range, waysAcceptedAtMs }) => {
      // An earlier time comes from a restored backup, and accepts nothing.
      const {
        hadRoute = false,
        hadOuterWay = false,
        partLinks: links = [],
      } = this.#specific.find((each) => each.range === range && each.waysAcceptedAtMs >= waysAcceptedAtMs) ??
      {};
      const known = { range, waysAcceptedAtMs, hadRoute, hadOuterWay, partLinks: links };
      const way = found.get(range);
      if (way) ways.set(range, judged(way, known));
      if (!way || way.problem !== undefined) return known;
      const partLinks = [...new Set([...known.partLinks, ...way.parts.map(({ link }) => link)])];
      if (hadOuterWay && way.reachesOnlyGuests) return known;
      return {
        ...known,
        hadRoute: hadRoute || !way.isDefaultRoute,
        hadOuterWay: !way.reachesOnlyGuests,
        partLinks,
      };
    });
    this.#ways = ways;
  }
}

function judged(way: Way, { hadRoute, hadOuterWay, partLinks }: KnownWays): Way {
  if (way.problem !== undefined) return way;
  if (hadOuterWay && way.reachesOnlyGuests)
    return {
      problem: `now sends the range to the bridge ${way.link}, which has no working port to a LAN`,
      isLost: true,
    };
  const lost = (what: string): Way => ({
    problem: `has lost its route to ${what}, and does not use the default route instead`,
    isLost: true,
  });
  if (hadRoute && way.isDefaultRoute) return lost("the range");
  const link = partLinks.find((each) => each !== way.link && !way.parts.some((part) => part.link === each));
  return link === undefined ? way : lost(`a part of the range over ${link}`);
}

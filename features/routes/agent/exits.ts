/**
 * Decides for which ranges this gateway is an exit. Pure.
 *
 * When a LAN's link goes down, its route disappears and the default route takes over, which leads to strangers. So a gateway that
 * has had a route to a range never falls back to the default route, until the operator accepts that.
 */
import type { Cidr } from "../../../base/addr/index.ts";
import type { RouteRecord } from "../route.ts";
import type { Way } from "./host-ways.ts";

export class Exits {
  /** `waysAcceptedAtMs` by range, for the routes for which the host has had a route of its own. */
  #specific: ReadonlyMap<Cidr, number>;
  #ways: ReadonlyMap<Cidr, Way> = new Map();

  constructor(specific: Iterable<readonly [Cidr, number]>) {
    this.#specific = new Map(specific);
  }

  /** The argument for the next process. */
  get specific(): (readonly [Cidr, number])[] {
    return [...this.#specific];
  }

  /** Returns undefined until the host's routes to the range have been read. */
  wayTo(range: Cidr): Way | undefined {
    return this.#ways.get(range);
  }

  follow(routes: readonly RouteRecord[], found: ReadonlyMap<Cidr, Way>): void {
    const specific = new Map<Cidr, number>();
    const ways = new Map<Cidr, Way>();
    for (const { range, waysAcceptedAtMs } of routes) {
      const way = found.get(range);
      const hadRoute = this.#specific.get(range) === waysAcceptedAtMs;
      const works = way !== undefined && way.problem === undefined;
      if (hadRoute || (works && !way.isDefaultRoute)) specific.set(range, waysAcceptedAtMs);
      if (way) ways.set(range, hadRoute && works && way.isDefaultRoute ? lostRoute : way);
    }
    this.#specific = specific;
    this.#ways = ways;
  }
}

export const lostRoute = {
  problem: "has lost its route to the range, and does not use the default route instead",
};

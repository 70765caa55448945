/**
 * Notices that the host has lost a default route that it had while this agent ran. A host that never had one is no fault.
 *
 * A loss needs two pieces of evidence for `defaultRouteLostMs`: Linux finds no route to an outside address, and no table
 * has a default route. So a route that moves to a VPN's table is not lost, and neither is one that DHCP renews.
 *
 * Cost per check: one route lookup per family. A dump follows only when the result of that lookup changes, because Linux
 * does not report the IPv4 routes that it removes with their link.
 */
import { cidrFamily, cidrPrefix, type Family, familyOf, type Ip, parseIp } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { isLearned } from "../../../bgp/index.ts";
import { isDefaultRoute } from "../../../ipam/index.ts";
import { chosenRoute, type Kernel, mainTable, type Route, scopeUniverse } from "../../../kernel/index.ts";
import { routeProtocol } from "../../../overlay/index.ts";
import { hostWatchLimits } from "./limits.ts";

export interface DefaultRouteOptions {
  readonly kernel: Pick<Kernel, "routes" | "routeTo" | "links" | "addresses">;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly underlay: () => readonly Ip[];
  /** Returns true if a container of this node reaches the outside by masquerading in this family. */
  readonly isNeeded: (family: Family) => boolean;
}

/** Addresses for documentation (RFC 5737, RFC 3849). They are only looked up; no packet is sent. */
const outside = { 4: parseIp("203.0.113.254"), 6: parseIp("2001:db8:ffff::fffe") } as const;

export class DefaultRoute {
  readonly #family: Family;
  readonly #options: DefaultRouteOptions;
  /** The preferred default route of the main table, when the host last had any. */
  #last: Route | undefined;
  #isListed = false;
  #unroutedSinceMs: number | undefined;

  constructor(family: Family, options: DefaultRouteOptions) {
    this.#family = family;
    this.#options = options;
  }

  /** Takes a dump of all tables. */
  observe(routes: readonly Route[]): void {
    const defaults = routes.filter(
      ({ to, type, protocol }) =>
        protocol !== routeProtocol &&
        type === "unicast" &&
        isDefaultRoute(to) &&
        cidrFamily(to) === this.#family,
    );
    this.#isListed = defaults.length > 0;
    if (!this.#isListed) return;
    // The row `bgp` explains the end of a learned route, and a static one would be the wrong fix.
    [this.#last] = defaults
      .filter((route) => route.table === mainTable && cidrPrefix(route.to) === 0 && !isLearned(route))
      .sort((a, b) => (a.metric ?? 0) - (b.metric ?? 0));
  }

  /** @throws KERNEL_REFUSED */
  async findings(): Promise<Problem[]> {
    const { kernel, clock, isNeeded } = this.#options;
    const family = this.#family;
    if (!this.#last) return [];
    const isRouted = (await chosenRoute(kernel, outside[family])) !== undefined;
    if (isRouted !== (this.#unroutedSinceMs === undefined)) this.observe(await kernel.routes({ family }));
    const nowMs = clock.monotonicMs();
    // While a table lists a default route, the time of a later loss has not begun.
    if (isRouted) this.#unroutedSinceMs = undefined;
    else if (this.#isListed || this.#unroutedSinceMs === undefined) this.#unroutedSinceMs = nowMs;
    const isLost = nowMs - (this.#unroutedSinceMs ?? nowMs) >= hostWatchLimits.defaultRouteLostMs;
    return isLost && this.#last && isNeeded(family) ? this.#describe(this.#last) : [];
  }

  async #describe({ via, linkIndex, metric, onlink }: Route): Promise<Problem[]> {
    const { kernel, underlay } = this.#options;
    const family = this.#family;
    const [links, addresses] = await Promise.all([kernel.links(), kernel.addresses()]);
    const link = links.find(({ index }) => index === linkIndex);
    const hasAddress = addresses.some(
      (each) => each.linkIndex === linkIndex && each.scope === scopeUniverse && familyOf(each.ip) === family,
    );
    // The row `underlay` reports a host without its address. A host may also move to a network without IPv6.
    if (!addresses.some(({ ip }) => underlay().includes(ip)) || (family === 6 && !hasAddress)) return [];
    const isUsable = link?.up && hasAddress && (onlink || (await this.#isOnLink(via, link.index)));
    const isViaIpv6 = via && familyOf(via) > family;
    const hop = [
      ...(via ? ["via", ...(isViaIpv6 ? ["inet6"] : []), via] : []),
      ...(link ? ["dev", link.name] : []),
    ];
    const options = [...(metric === undefined ? [] : ["metric", `${metric}`]), ...(onlink ? ["onlink"] : [])];
    return [{ code: "default-route-lost", facts: { family, hop, options, isUsable } }];
  }

  /** Every link has the link-local addresses, so a lookup says nothing about them. */
  async #isOnLink(gateway: Ip | undefined, linkIndex: number): Promise<boolean> {
    if (gateway === undefined || gateway.startsWith("fe80:")) return true;
    const route = await chosenRoute(this.#options.kernel, gateway);
    return route?.linkIndex === linkIndex && route.via === undefined;
  }
}

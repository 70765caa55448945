/**
 * Finds the routes of other programs that discard packets to a part of another node's block, such as those of fail2ban.
 * The probes of the paths miss them, because they try one address per block.
 *
 * Other routes need no finding here. A wider one loses against Heddle's, the reconciler reports one for a whole block, and
 * one with a next hop is a range that the host uses (range-watch.ts).
 *
 * Cost: one pass over each dump of range-watch.ts. Only a discarding route inside a pool causes more: one pass over the
 * blocks, and one route lookup per check.
 */
import { type Cidr, cidrContainsCidr, cidrFirst, cidrFromIp, cidrPrefix } from "../../../base/addr/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { isLearned } from "../../../bgp/index.ts";
import { chosenRoute, type Kernel, mainTable, type Route } from "../../../kernel/index.ts";
import { routeProtocol } from "../../../overlay/index.ts";
import { reportLimits } from "../../process/limits.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";

export interface DiscardingRouteOptions {
  readonly kernel: Pick<Kernel, "routeTo">;
  readonly node: string;
  readonly view: () => Pick<FabricView, "pools" | "prefixes">;
}

type Suspect = Problem<"route-discards"> & { readonly to: Cidr };

export class DiscardingRoutes {
  readonly #options: DiscardingRouteOptions;
  #inPools: readonly Route[] = [];
  #matched: { readonly view: unknown; readonly suspects: readonly Suspect[] } | undefined;

  constructor(options: DiscardingRouteOptions) {
    this.#options = options;
  }

  /** Takes a dump of all tables. */
  observe(routes: readonly Route[]): void {
    const { pools } = this.#options.view();
    this.#inPools = routes.filter(
      (route) => discards(route) && pools.some((pool) => cidrContainsCidr(pool, route.to)),
    );
    this.#matched = undefined;
  }

  /** Asks Linux again, because the route may be gone, or an earlier rule may lead around it. @throws KERNEL_REFUSED */
  async findings(): Promise<Problem[]> {
    if (this.#inPools.length === 0) return [];
    const { kernel, node } = this.#options;
    const view = this.#options.view();
    if (this.#matched?.view !== view) this.#matched = { view, suspects: suspects(this.#inPools, view, node) };
    const findings: Problem[] = [];
    for (const { to, ...finding } of this.#matched.suspects)
      if (!(await chosenRoute(kernel, cidrFirst(to)))) findings.push(finding);
    return findings;
  }
}

function discards(route: Route): boolean {
  const { type, table, protocol } = route;
  return (
    type !== "unicast" &&
    type !== "local" &&
    table === mainTable &&
    protocol !== routeProtocol &&
    !isLearned(route)
  );
}

function suspects(
  routes: readonly Route[],
  { prefixes }: Pick<FabricView, "prefixes">,
  self: string,
): Suspect[] {
  const blocks = new Map<Cidr, { readonly node: string; readonly network: string }>();
  for (const [node, held] of prefixes)
    for (const { cidr, network } of held) blocks.set(cidr, { node, network });
  const lengths = [...new Set(blocks.keys().map(cidrPrefix))];
  const found: Suspect[] = [];
  for (const { to, type, metric } of routes) {
    const block = lengths
      .filter((length) => length < cidrPrefix(to))
      .map((length) => blocks.get(cidrFromIp(cidrFirst(to), length)))
      .find((each) => each !== undefined);
    if (!block || block.node === self || blocks.has(to)) continue;
    const { network, node } = block;
    found.push({ to, code: "route-discards", facts: { type, to, metric, network, node } });
    if (found.length === reportLimits.reportItemsMax) break;
  }
  return found;
}

/** The findings of the row `routing`: faults of the host's routes that cut containers off while every path answers. */
import { cidrContains, type Family, familyOf, type Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { Route } from "../../../kernel/index.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";
import { DefaultRoute, type DefaultRouteOptions } from "./default-route.ts";
import { DiscardingRoutes } from "./discarding-routes.ts";

export interface RoutingWatchOptions extends Pick<DefaultRouteOptions, "kernel" | "underlay"> {
  readonly clock: Clock;
  readonly node: string;
  readonly view: () => FabricView;
  /** Returns the addresses of this node's containers. */
  readonly containers: () => readonly Ip[];
}

export class RoutingWatch {
  readonly #checks: readonly (DefaultRoute | DiscardingRoutes)[];

  /** @throws KERNEL_REFUSED */
  static async open(options: RoutingWatchOptions): Promise<RoutingWatch> {
    const watch = new RoutingWatch(options);
    watch.observe(await options.kernel.routes());
    return watch;
  }

  private constructor(options: RoutingWatchOptions) {
    const isNeeded = (family: Family) => isMasqueraded(options, family);
    this.#checks = [
      new DefaultRoute(4, { ...options, isNeeded }),
      new DefaultRoute(6, { ...options, isNeeded }),
      new DiscardingRoutes(options),
    ];
  }

  /** Takes a dump of all tables. */
  observe(routes: readonly Route[]): void {
    for (const check of this.#checks) check.observe(routes);
  }

  /** @throws KERNEL_REFUSED */
  async findings(): Promise<Problem[]> {
    return (await Promise.all(this.#checks.map((check) => check.findings()))).flat();
  }
}

function isMasqueraded({ view, containers }: RoutingWatchOptions, family: Family): boolean {
  const pools = [...view().networks.values()].flatMap(({ masquerade, policy, pools: own }) =>
    masquerade && policy !== "internal" ? own : [],
  );
  return containers().some(
    (ip) => familyOf(ip) === family && pools.some(({ cidr }) => cidrContains(cidr, ip)),
  );
}

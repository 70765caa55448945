/** The row `routing`. A node without containers and without other nodes does not load its checks. */
import { type ComponentStatus, problemRows } from "../../../api/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { isNodeGateway } from "../../../plugins/index.ts";
import type { Log } from "../../process/log.ts";
import type { Dataplane } from "../dataplane/dataplane.ts";
import type { RangeWatch } from "./range-watch.ts";
import type { RoutingWatch, RoutingWatchOptions } from "./routing-watch.ts";

export interface RoutingRowOptions extends Omit<RoutingWatchOptions, "view" | "containers"> {
  readonly dataplane: Pick<Dataplane, "view" | "endpoints">;
  readonly ranges: Pick<RangeWatch, "onRoutes">;
  readonly log: Pick<Log, "debug">;
}

/** Returns a function that reads the row. It does not wait for the checks to load. */
export function routingRow({
  dataplane,
  ranges,
  log,
  ...options
}: RoutingRowOptions): () => Promise<ComponentStatus[]> {
  let watch: RoutingWatch | undefined;
  let isOpening = false;
  const containers = () =>
    dataplane.endpoints
      .list()
      .flatMap((each) => (each.phase === "attached" && !isNodeGateway(each.request) ? each.addresses : []))
      .map(({ ip }) => ip);
  const open = async () => {
    const loaded = await import("./routing-watch.ts");
    const opened = await loaded.RoutingWatch.open({ ...options, view: () => dataplane.view, containers });
    ranges.onRoutes((routes) => opened.observe(routes));
    watch = opened;
  };
  // A check that cannot run is no evidence of a fault, and the next status repeats it.
  const skip = (error: unknown) => {
    log.debug({ error }, "check the routes of this host");
    return [];
  };
  return async () => {
    if (watch) return problemRows("routing", await watch.findings().catch(skip));
    if (isOpening || (dataplane.view.nodes.size < 2 && containers().length === 0)) return [];
    isOpening = true;
    detach(
      "watch the host's routing",
      open()
        .catch(skip)
        .finally(() => {
          isOpening = false;
        }),
    );
    return [];
  };
}

/** Metrics of a node's addresses and of its kernel state. */
import { counter, gauge, type Metric } from "../../../api/index.ts";
import type { NodeIpam } from "../../../ipam/index.ts";
import type { Reconciler } from "../../../overlay/index.ts";

export interface MeasuredDataplane {
  readonly ipam: Pick<NodeIpam, "status">;
  readonly reconciler: Pick<Reconciler, "status">;
}

export function dataplaneMetrics({ ipam, reconciler }: MeasuredDataplane): readonly Metric[] {
  const { passes, operations, repairs, problemCount } = reconciler.status;
  const pools = ipam.status();
  const byPool = (read: (pool: (typeof pools)[number]) => number) =>
    pools.map((each) => ({ value: read(each), labels: { network: each.network, pool: each.pool } }));
  return [
    gauge(
      "heddle.node.addresses.used",
      "Addresses of this node in use",
      byPool(({ used }) => used),
    ),
    gauge(
      "heddle.node.addresses.free",
      "Free addresses in the blocks of this node",
      byPool(({ free }) => free),
    ),
    counter("heddle.kernel.passes.total", "Comparisons of the kernel with the desired state", passes),
    counter("heddle.kernel.operations.total", "Changes of the kernel", operations),
    counter(
      "heddle.kernel.repairs.total",
      "Changes of the kernel that undid those of other programs",
      repairs,
    ),
    gauge("heddle.kernel.problems", "Changes that the kernel refuses", problemCount),
  ];
}

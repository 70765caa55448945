/** Adds the nodes' reports to the claims of a pool: the store knows blocks, and only a node knows how full they are. */
import type { CountedPool } from "../../../api/index.ts";
import type { PoolUse } from "../../../ipam/index.ts";
import { poolCounts } from "../../process/address-messages.ts";
import type { NodeReports } from "../reports/node-reports.ts";

/** A node without a current report counts with its last one, or with nothing. So `free` is never too low for long. */
export function countPool(use: PoolUse, reports: Pick<NodeReports, "share">): CountedPool {
  const unobserved: string[] = [];
  let used = 0;
  let quarantined = 0;
  for (const node of new Set([...use.byNode, ...use.statics].map((claim) => claim.node))) {
    const share = reports.share(node, "addresses", poolCounts);
    const [inUse = 0, inQuarantine = 0] = share?.value[use.pool] ?? [];
    used += inUse;
    quarantined += inQuarantine;
    if (!share?.isCurrent) unobserved.push(node);
  }
  const free = BigInt(use.size) - BigInt(used + quarantined);
  return {
    ...use,
    used: String(used),
    quarantined: String(quarantined),
    free: String(free > 0n ? free : 0n),
    unobserved,
  };
}

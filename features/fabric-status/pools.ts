/**
 * Examines the address pools. Pure. A network has a problem when all its pools of one family are used up, or when a node
 * needs a block and other nodes hold them all. One full pool beside another with room is none.
 */
import type { FabricProblem, FabricStatus } from "../../api/index.ts";
import { fabricProblem } from "../../daemon/process/index.ts";
import { earliest, type Findings } from "./findings.ts";
import type { NodeFacts } from "./nodes.ts";

export type PoolFacts = Omit<FabricStatus["pools"][number], "state"> & { readonly quarantined: string };

export function examinePools(all: readonly PoolFacts[], nodes: readonly NodeFacts[]): Findings<"pools"> {
  const shortages = nodes.flatMap(({ name: node, status }) => {
    const since = earliest(status?.rows.filter(({ name }) => name === "ipam") ?? []);
    return (status?.shortages ?? []).map(({ pools }) => ({ node, pools, ...since }));
  });
  const groups = Map.groupBy(all, ({ network, pool }) => `${network} ${pool.includes(":")}`);
  const found = [...groups.values()].map((pools) => {
    // A shortage that does not name every pool is older than the newest one.
    const short = shortages.filter((each) => pools.every(({ pool }) => each.pools.includes(pool)));
    const isFull = short.length > 0 || pools.every(({ free }) => free === "0");
    return { pools, short, isFull };
  });
  return {
    pools: found.flatMap(({ pools, isFull }) =>
      pools.map(({ network, pool, size, used, free, blocks, blocksClaimed }) => {
        const state = isFull ? ("full" as const) : ("ok" as const);
        return { network, pool, size, used, free, blocks, blocksClaimed, state };
      }),
    ),
    problems: found.filter(({ isFull }) => isFull).map(({ pools, short }) => fullProblem(pools, short)),
  };
}

function fullProblem(
  pools: readonly PoolFacts[],
  short: readonly { readonly node: string; readonly sinceMs?: number }[],
): FabricProblem {
  const cidrs = pools.map(({ pool }) => pool);
  const sum = (field: "used" | "quarantined" | "size") =>
    pools.reduce((total, pool) => total + BigInt(pool[field]), 0n);
  const nodes = short.map(({ node }) => node);
  const use = { used: sum("used"), size: sum("size"), quarantined: sum("quarantined") };
  return fabricProblem({
    code: "pool-full",
    facts: { kind: "fabric", network: pools[0]?.network ?? "", cidrs, nodes, ...use },
    kind: "pool",
    subject: cidrs.join(", "),
    ...(nodes[0] !== undefined && { node: nodes[0] }),
    ...earliest(short),
  });
}

/**
 * Examines the differences between the clocks of nodes and their servers. Pure.
 *
 * A difference alone does not tell which clock is wrong. The majority of a server's machines decides. Without a majority,
 * the clock that was moved decides, and without that evidence the problem names both machines.
 */
import type { FabricProblem } from "../../api/index.ts";
import { clockRow, fabricProblem, type NodeClock, observationLimits } from "../../daemon/process/index.ts";
import { earliest } from "./findings.ts";

export type ClockFacts = NodeClock & { readonly node: string };

export function clockProblems(all: readonly ClockFacts[]): FabricProblem[] {
  return [...Map.groupBy(all, ({ server }) => server)].flatMap(([server, nodes]) => {
    const off = nodes.flatMap(({ node, difference }) => (difference ? [{ node, ...difference }] : []));
    // The server's own machine agrees with it, and may be one of the nodes.
    const agreeing = Math.max(1, nodes.length - off.length);
    return alike(off).flatMap((group) =>
      group.slice(0, 1).map(({ node, aheadMs, moved }): FabricProblem => {
        const wrong = group.length === agreeing ? moved : group.length > agreeing ? "server" : "node";
        const others = { role: "node", names: group.map((each) => each.node) } as const;
        return fabricProblem({
          code: "clock-differs",
          facts: { kind: "measured", others, server, aheadMs, wrong },
          ...(wrong === "server"
            ? { kind: "server", subject: server }
            : { kind: "node", subject: clockRow, node }),
          ...earliest(group),
        });
      }),
    );
  });
}

/** Groups the clocks that agree with each other. */
function alike<Clock extends { readonly aheadMs: number }>(clocks: readonly Clock[]): Clock[][] {
  const groups: Clock[][] = [];
  for (const clock of clocks.toSorted((a, b) => a.aheadMs - b.aheadMs)) {
    const last = groups.at(-1);
    const gapMs = clock.aheadMs - (last?.[0]?.aheadMs ?? Number.NEGATIVE_INFINITY);
    if (gapMs < observationLimits.clockDifferenceMaxMs) last?.push(clock);
    else groups.push([clock]);
  }
  return groups;
}

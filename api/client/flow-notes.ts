/** For the clients that follow flows: their pace, and the words for what an answer lacks. */
import { count } from "../../base/text/index.ts";
import type { Flows } from "../heddle/flows.ts";

export const flowsFollowMs = 1000;
/** Nodes that one note names. */
const namedNodesMax = 5;

export function flowNotes({ omitted, unobserved, incomplete, unaskedNodes }: Flows): readonly string[] {
  const byReason = (what: string, notes: Flows["unobserved"]) =>
    [...Map.groupBy(notes, ({ reason }) => reason)].map(([reason, same]) => {
      const named = same.slice(0, namedNodesMax).map(({ node }) => node);
      const more =
        same.length > named.length ? ` and ${count(same.length - named.length, "other node")}` : "";
      return `${what}: ${named.join(", ")}${more}: ${reason}`;
    });
  return [
    ...byReason("not observed", unobserved),
    ...byReason("partly observed", incomplete),
    ...(unaskedNodes > 0 ? [`not asked: ${count(unaskedNodes, "node")}; choose one with --node`] : []),
    ...(omitted > 0 ? ["more flows exist than are shown; add a filter, or raise --limit"] : []),
  ];
}

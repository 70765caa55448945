/**
 * Estimates from a sample which kind of connection holds how much of the conntrack table. Pure.
 *
 * Only assured entries count, because a full table evicts the others for new connections (`early_drop` in
 * net/netfilter/nf_conntrack_core.c of Linux).
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { Flow } from "../../../kernel/index.ts";
import type { ConnectionKinds } from "./connection-kinds.ts";
import type { Holder } from "./crowding.ts";

export interface SampledHolder extends Holder {
  /** The address of the network with the most entries. */
  readonly busiest?: Ip | undefined;
}

/** An undefined flow is one of another zone. It has no kind, and counts as assured. */
export function holdersOf(
  sample: readonly (Flow | undefined)[],
  used: number,
  kinds: Pick<ConnectionKinds, "of">,
): ReadonlyMap<string | undefined, SampledHolder> {
  const assured = sample.filter((flow) => flow?.isAssured !== false);
  const byKind = Map.groupBy(assured, (flow) => flow && kinds.of(flow.original.source, flow.reply.source));
  const holders = new Map<string | undefined, SampledHolder>();
  for (const [kind, flows] of byKind) {
    const side = kind?.direction === "to" ? "reply" : "original";
    const byAddress = Map.groupBy(flows, (flow) => flow?.[side].source);
    const [busiest] = [...byAddress].toSorted((a, b) => b[1].length - a[1].length);
    holders.set(kind?.id, {
      entries: (used * flows.length) / sample.length,
      owner: kind?.owner,
      busiest: busiest?.[0],
    });
  }
  return holders;
}

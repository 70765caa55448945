/** The finding of one kind of hop on its side of a connection, and the hop that breaks the connection. Pure. */
import type { TraceHop } from "../../api/index.ts";
import type { SideFacts } from "./facts.ts";

export type HopVerdict = Pick<TraceHop, "state" | "unchecked" | "text" | "cure">;

export interface HopKind {
  readonly hop: string;
  /** Pure. Returns undefined if this side has no such hop. */
  readonly judge: (facts: SideFacts) => HopVerdict | undefined;
}

export const passed = (text: string): HopVerdict => ({ state: "passed", text });
export const failed = (text: string, fix: string): HopVerdict => ({ state: "failed", text, cure: fix });
/** Explains a probe without an answer. Harmless as long as packets pass. */
export const warning = (text: string, fix: string): HopVerdict => ({ state: "warning", text, cure: fix });

/** A hop that could not be observed. It never counts as passed. */
export const unchecked = (why: string, fix: string): HopVerdict => ({
  ...warning(`not checked: ${why}`, fix),
  unchecked: true,
});

export function judgeHops(kinds: readonly HopKind[], node: string, facts: SideFacts): TraceHop[] {
  return kinds.flatMap(({ hop, judge }) => {
    const finding = judge(facts);
    return finding ? [{ node, hop, ...finding }] : [];
  });
}

/** Name of the hop for which the others are the possible causes. */
export const probeHop = "probe";

/** Name of the hop that stands for a node which could not be asked. */
export const agentHop = "agent";

/** Returns the hops with the first broken one. If only the probe failed and got no answer, the first warning is its cause. */
export function conclude(
  hops: readonly TraceHop[],
  isSilent: boolean,
): {
  readonly hops: TraceHop[];
  readonly broken?: TraceHop;
} {
  const first = hops.find(({ state }) => state === "failed");
  if (!first) return { hops: [...hops] };
  const cause = first.hop === probeHop && isSilent ? hops.find(isSuspect) : undefined;
  const broken: TraceHop = { ...(cause ?? first), state: "failed" };
  return { hops: hops.map((hop) => (hop === cause ? broken : hop)), broken };
}

function isSuspect({ hop, state, unchecked: isUnchecked }: TraceHop): boolean {
  return state === "warning" && (!isUnchecked || hop === agentHop);
}

/**
 * The hop of the source rules (docs/concepts/security.md#source-checks). They judge a packet as it arrives, after whatever changed it on
 * the way, so they cannot be predicted from the two ends. Instead their counters are compared around a repeated probe.
 * Other traffic may raise a counter too, so the hop is only a warning, and states both numbers.
 */
import type { SourceDrops } from "../../../overlay/index.ts";
import { type HopVerdict, warning } from "../hop.ts";
import { burstPackets } from "../live.ts";

export const sourcesHop = "sources";

export function judgeSourceDrops(
  before: readonly SourceDrops[],
  after: readonly SourceDrops[],
): HopVerdict | undefined {
  const [closest] = after
    .map((row) => ({
      ...row,
      packets: row.packets - (before.find(({ name }) => name === row.name)?.packets ?? 0),
    }))
    .filter(({ packets }) => packets >= burstPackets)
    .toSorted((a, b) => a.packets - b.packets);
  if (!closest) return undefined;
  const { name, text, packets } = closest;
  return warning(
    `the source rule "${name}" dropped ${packets} packets while ${burstPackets} probes were sent (${text})`,
    "remove the NAT rule or route that gives them this source or path; `tcpdump -ni any` shows both",
  );
}

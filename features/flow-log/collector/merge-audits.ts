/**
 * Makes one flow of the reports about one connection: that of conntrack, and the records of audit policies at either end.
 * A record is not merged into a later connection, which a corrected policy may allow. Pure.
 */
import { compareText } from "../../../base/text/index.ts";
import { flowLogLimits } from "./limits.ts";
import type { ReportedFlow } from "./questions.ts";

export function mergeAudits(flows: readonly ReportedFlow[]): readonly ReportedFlow[] {
  if (!flows.some(({ audit }) => audit)) return flows;
  const groups = Map.groupBy(flows, ({ verdict, protocol, from, to, port, query }) =>
    JSON.stringify([verdict, protocol, from.address, to.address, port, query]),
  );
  return [...groups.values()].flatMap((group) => {
    const merged = group.filter(({ audit }) => !audit);
    for (const record of group.filter(({ audit }) => audit)) {
      const known = merged.find((flow) => covers(record, flow));
      if (known) merged[merged.indexOf(known)] = withRecord(known, record);
      else merged.push(record);
    }
    return merged;
  });
}

function covers(record: ReportedFlow, flow: ReportedFlow): boolean {
  if (record.query !== undefined) return false;
  const laterMs = record.ageMs - flow.ageMs;
  return (
    record.sourcePort === flow.sourcePort ||
    (flow.audit ? Math.abs(laterMs) : laterMs) <= flowLogLimits.sameTimeMs
  );
}

function withRecord(flow: ReportedFlow, record: ReportedFlow): ReportedFlow {
  // Egress first, so that policies and reasons are in the same order.
  const audits = [flow.audit ?? [], record.audit ?? []]
    .flat()
    .sort((a, b) => compareText(`${a.rules}`, `${b.rules}`));
  const all = (texts: readonly string[]) => [...new Set(texts)];
  return {
    ...record,
    ...flow,
    atMs: Math.max(flow.atMs, record.atMs),
    count: Math.max(flow.count, record.count),
    audit: {
      policies: all(audits.flatMap(({ policies }) => policies)),
      rules: all(audits.flatMap(({ rules }) => rules)),
      reason: all(audits.flatMap(({ reason }) => reason.split("; "))).join("; "),
    },
  };
}

/** The state of the conntrack table, and its problem. Source: nf_conntrack-sysctl.rst of Linux. */
import type { Ip } from "../../../base/addr/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { observationLimits } from "../../../daemon/process/index.ts";
import type { HostView } from "../../../host/index.ts";
import type { ConnectionKind } from "./connection-kinds.ts";

const { tableWarningPercent, tableFullPercent } = observationLimits;

export interface TableSize {
  readonly used: number;
  /** 0 means no limit. */
  readonly max: number;
}

export interface Refusal extends Pick<ConnectionKind, "id" | "network" | "tenant" | "direction"> {
  readonly busiest?: Ip | undefined;
}

export function readTableSize(files: Pick<HostView, "read">): TableSize {
  const read = (name: string) => Number(files.read(`/proc/sys/net/netfilter/nf_conntrack_${name}`)) || 0;
  return { used: read("count"), max: read("max") };
}

export function conntrackFinding({ used, max }: TableSize): Problem | undefined {
  if (!(max > 0 && used * 100 >= max * tableWarningPercent)) return undefined;
  if (used * 100 >= max * tableFullPercent) return { code: "conntrack-full", facts: { max } };
  return { code: "conntrack-filling", facts: { max, percent: tableWarningPercent } };
}

/** The state of the conntrack table, and the words for its problems. Source: nf_conntrack-sysctl.rst of Linux. */
import type { Ip } from "../../../base/addr/index.ts";
import type { Advice, Problem } from "../../../base/problems/index.ts";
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
  const isFull = used * 100 >= max * tableFullPercent;
  const limit = `(nf_conntrack_max is ${max})`;
  return {
    code: isFull ? "conntrack-full" : "conntrack-filling",
    summary: isFull
      ? `the connection tracking table is full ${limit}, so Linux drops new connections and DNS queries`
      : `the connection tracking table is over ${tableWarningPercent}% full ${limit}, and Linux will drop new connections when it is full`,
    fix: `${raising(max)}, or end the connections that fill the table, which \`conntrack -L\` lists`,
  };
}

export function refusalProblem(refusal: Refusal, max: number): Problem {
  const network = `network ${refusal.network}${refusal.tenant === undefined ? "" : ` of tenant ${refusal.tenant}`}`;
  const table = `the connection tracking table (nf_conntrack_max is ${max})`;
  return {
    code: "conntrack-refusing",
    summary:
      refusal.direction === "from"
        ? `${network} fills ${table}, so the node refuses its new connections`
        : `outside clients of ${network} fill ${table}, so the node refuses their new connections`,
    fix: `${closing(refusal)}, or ${raising(max)}`,
  };
}

/** Says nothing about the size of the table or its other users. */
export function adviceForTenant(refusal: Refusal): Advice {
  const clients = refusal.direction === "from" ? "" : " from outside clients";
  return {
    summary: `network ${refusal.network} has too many connections${clients}, so the node refuses new ones`,
    fix: `${closing(refusal)}, or ask the operator for a larger connection tracking table`,
  };
}

function closing({ network, busiest }: Refusal): string {
  return busiest
    ? `stop the container at ${busiest} or close its connections`
    : `close connections of ${network}`;
}

function raising(max: number): string {
  return `run \`sysctl -w net.netfilter.nf_conntrack_max=${2 * max}\``;
}

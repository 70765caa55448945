/** The state of the conntrack table, and the words for its problems. Source: nf_conntrack-sysctl.rst of Linux. */
import type { Ip } from "../../base/addr/index.ts";
import type { Advice, Problem } from "../../base/problems/index.ts";
import { observationLimits } from "../../daemon/process/index.ts";
import type { HostView } from "../../host/index.ts";

const { tableWarningPercent, tableFullPercent } = observationLimits;

export interface TableSize {
  readonly used: number;
  /** 0 means no limit. */
  readonly max: number;
}

export interface RefusedNetwork {
  readonly name: string;
  readonly tenant?: string | undefined;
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

export function refusalProblem(network: RefusedNetwork, max: number): Problem {
  const owner = network.tenant === undefined ? "" : ` of tenant ${network.tenant}`;
  return {
    code: "conntrack-refusing",
    summary: `network ${network.name}${owner} fills the connection tracking table (nf_conntrack_max is ${max}), so the node refuses its new connections`,
    fix: `${closing(network)}, or ${raising(max)}`,
  };
}

/** Says nothing about the size of the table or its other users. */
export function adviceForTenant(network: RefusedNetwork): Advice {
  return {
    summary: `network ${network.name} has too many connections, so the node refuses new ones`,
    fix: `${closing(network)}, or ask the operator for a larger connection tracking table`,
  };
}

function closing({ name, busiest }: RefusedNetwork): string {
  return busiest
    ? `stop the container at ${busiest} or close its connections`
    : `close connections of ${name}`;
}

function raising(max: number): string {
  return `run \`sysctl -w net.netfilter.nf_conntrack_max=${2 * max}\``;
}

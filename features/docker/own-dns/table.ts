/**
 * The table that diverts the queries of containers to the agent. Every element of its sets expires, so the queries reach
 * their servers again when the agent is gone.
 */
import { type Ip, ipToBytes } from "../../../base/addr/index.ts";
import type { TimedElement } from "../../../kernel/index.ts";
import { baseChain, gateway4, namedSet, regularChain, type Table } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";

export const logGroup = 7275;
/** Marks a query that the agent has passed on. A container that imitates it only loses the names of other hosts. */
export const passedHopLimit = 253;

/** The chain precedes conntrack and NAT. The check of the route keeps a container from asking under another's address. */
export const ownDnsTable: Table = {
  ...declared.tables.ownDns,
  parts: [
    namedSet("starting", "ipv4_addr; flags timeout"),
    namedSet("servers", "ipv4_addr . ipv4_addr; flags timeout"),
    regularChain("divert", [
      `ip daddr ${gateway4} accept`,
      `ip ttl ${passedHopLimit} accept`,
      "fib saddr . iif oif missing accept",
      `ip saddr @starting log group ${logGroup} drop`,
      `ip saddr . ip daddr @servers log group ${logGroup} drop`,
    ]),
    baseChain({ name: "queries", hook: "prerouting", priority: -290 }, [
      'udp dport 53 iifname "hd*" goto divert',
    ]),
  ],
};

export type SetName = "starting" | "servers";

export function timed(timeoutMs: number, ...ips: readonly Ip[]): TimedElement {
  return { key: Buffer.concat(ips.map(ipToBytes)), timeoutMs };
}

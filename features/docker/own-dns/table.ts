/**
 * The table that diverts the queries of containers to the agent. Every element of its sets expires, so the queries reach
 * their servers again when the agent is gone.
 */
import { type Ip, ipToBytes } from "../../../base/addr/index.ts";
import type { Kernel, TimedElement } from "../../../kernel/index.ts";
import { gateway4 } from "../../../overlay/index.ts";

export const ownDnsTable = { family: "inet", table: "heddle_own_dns" } as const;
export const logGroup = 7275;
/** Marks a query that the agent has passed on. A container that imitates it only loses the names of other hosts. */
export const passedHopLimit = 253;

const name = `${ownDnsTable.family} ${ownDnsTable.table}`;
export const removal = `add table ${name}\ndelete table ${name}\n`;

/** The chain precedes conntrack and NAT. The check of the route keeps a container from asking under another's address. */
const script = `${removal}table ${name} {
  set starting { type ipv4_addr; flags timeout; }
  set servers { type ipv4_addr . ipv4_addr; flags timeout; }
  chain divert {
    ip daddr ${gateway4} accept
    ip ttl ${passedHopLimit} accept
    fib saddr . iif oif missing accept
    ip saddr @starting log group ${logGroup} drop
    ip saddr . ip daddr @servers log group ${logGroup} drop
  }
  chain queries {
    type filter hook prerouting priority -290;
    udp dport 53 iifname "hd*" goto divert
  }
}
`;

export type SetName = "starting" | "servers";

export function timed(timeoutMs: number, ...ips: readonly Ip[]): TimedElement {
  return { key: Buffer.concat(ips.map(ipToBytes)), timeoutMs };
}

/** Creates the table if it is missing, as after a reload of the firewall. @throws KERNEL_REFUSED */
export async function renew(
  kernel: Pick<Kernel, "nftApply" | "nftRenewElements">,
  set: SetName,
  elements: readonly TimedElement[],
): Promise<void> {
  const attempt = async () => kernel.nftRenewElements?.({ ...ownDnsTable, set }, elements);
  await attempt().catch(() => kernel.nftApply(script).then(attempt));
}

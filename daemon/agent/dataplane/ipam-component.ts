/**
 * The node's addresses, as in `heddle status`. The node's own claims are compared with those known to the servers. A
 * claim missing there can be assigned to another node at any time. Apart from the moment until a new claim is visible,
 * this happens only when the servers' store was restored from an older copy.
 */

import type { ComponentStatus } from "../../../api/index.ts";
import { type Cidr, cidrContains } from "../../../base/addr/index.ts";
import { count } from "../../../base/text/index.ts";
import type { NodeIpam, Shortage } from "../../../ipam/index.ts";

export type IpamFacts = Pick<NodeIpam, "epoch" | "fenceStatus" | "leases" | "shortages" | "status">;

/** `claimed` has this node's prefixes from the fabric view; undefined while the view is not up to date. */
export function ipamComponent(ipam: IpamFacts, claimed: readonly Cidr[] | undefined): ComponentStatus {
  const pools = ipam.status();
  const leases = ipam.leases();
  const fence = ipam.fenceStatus();
  const lost = claimed ? unclaimed(pools, leases, claimed) : [];
  const used = `${count(leases.length, "address")} in use`;
  const details = { epoch: ipam.epoch(), pools, ...(lost.length > 0 && { unclaimed: lost }) };
  if (fence.kind === "fenced")
    return { name: "ipam", state: "degraded", summary: `no new addresses (${fence.why}), ${used}`, details };
  const shortages = ipam.shortages();
  if (lost.length === 0 && shortages.length > 0) {
    const summary = shortages.map(describeShortage).join("; ");
    return { name: "ipam", state: "degraded", summary, details: { ...details, shortages } };
  }
  if (lost.length === 0) return { name: "ipam", state: "ok", summary: used, details };
  const summary = `the servers do not know the blocks ${lost.join(", ")} of this node; if this persists, their store was restored from an older copy: run \`heddle node forget\` for this node`;
  return { name: "ipam", state: "degraded", summary, details };
}

function describeShortage({ network, pools }: Shortage): string {
  const full = pools.length === 1 ? `pool ${pools[0]} is full` : `pools ${pools.join(", ")} are full`;
  return `no container can join network "${network}" on this node: ${full}; stop containers, or add a pool with \`heddle network update ${network} --pool CIDR\``;
}

function unclaimed(
  pools: ReturnType<NodeIpam["status"]>,
  leases: ReturnType<NodeIpam["leases"]>,
  claimed: readonly Cidr[],
): readonly string[] {
  const blocks = pools.flatMap((pool) => pool.blocks).filter((block) => !claimed.includes(block));
  const byName = leases.filter(
    ({ ip }) => ![...claimed, ...blocks].some((prefix) => cidrContains(prefix, ip)),
  );
  return [...blocks, ...byName.map(({ ip }) => ip)];
}

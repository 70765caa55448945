/**
 * The node's addresses, as in `heddle status`. The node's own claims are compared with those known to the servers. A
 * claim missing there can be assigned to another node at any time. Apart from the moment until a new claim is visible,
 * this happens only after a restore, or if the servers have refused the claim. The claims of a removed network do not count.
 */

import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { type Cidr, cidrContains, hostCidr } from "../../../base/addr/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { count } from "../../../base/text/index.ts";
import type { NodeIpam } from "../../../ipam/index.ts";
import { isNodeAddress } from "./node-address.ts";

export type IpamFacts = Pick<
  NodeIpam,
  "epoch" | "fenceStatus" | "leases" | "leaseTime" | "remains" | "shortages" | "status" | "unclaimedLeases"
>;

/** `claimed` has this node's prefixes from the fabric view; undefined while the view is not up to date. */
export function ipamComponent(ipam: IpamFacts, claimed: readonly Cidr[] | undefined): ComponentStatus {
  const pools = ipam.status();
  const leases = ipam.leases();
  const fence = ipam.fenceStatus();
  const remains = ipam.remains();
  const removed = [
    ...remains.blocks.map(({ cidr }) => cidr),
    ...remains.leases.map(({ ip }) => hostCidr(ip)),
  ];
  const lost = claimed ? unclaimed(pools, leases, [...claimed, ...removed]) : [];
  const details = { epoch: ipam.epoch(), pools, ...(lost.length > 0 && { unclaimed: lost }) };
  if (fence.kind === "fenced") {
    const facts = { why: fence.why, used: leases.length, hasContainers: !leases.every(isNodeAddress) };
    return statusRow("ipam", [{ code: "ipam-fenced", facts }], { details });
  }
  if (lost.length > 0) {
    const facts = { lost, hasLeases: ipam.unclaimedLeases().length > 0 };
    return statusRow("ipam", [{ code: "blocks-unknown", facts }], { details });
  }
  const shortages = ipam.shortages();
  const stranded = remains.leases.filter((lease) => !isNodeAddress(lease));
  const time = ipam.leaseTime();
  const problems: Problem[] = [];
  // A connected node renews its lease after a tenth at the latest.
  if (time && time.leftMs <= time.lengthMs / 2) problems.push({ code: "lease-ending", facts: time });
  if (stranded.length > 0) problems.push({ code: "network-removed", facts: { leases: stranded } });
  for (const each of shortages) problems.push({ code: "pool-full", facts: { kind: "node", ...each } });
  return statusRow("ipam", problems, {
    ok: `${count(leases.length, "address")} in use`,
    details: { ...details, ...(shortages.length > 0 && { shortages }) },
  });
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

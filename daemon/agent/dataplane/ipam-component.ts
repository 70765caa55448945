/**
 * The node's addresses, as in `heddle status`. The node's own claims are compared with those known to the servers. A
 * claim missing there can be assigned to another node at any time. Apart from the moment until a new claim is visible,
 * this happens only after a restore, or if the servers have refused the claim. The claims of a removed network do not count.
 */

import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { type Cidr, cidrContains, hostCidr } from "../../../base/addr/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { count, formatAge, shellWord, someOf } from "../../../base/text/index.ts";
import type { AddressLease, NodeIpam, Shortage } from "../../../ipam/index.ts";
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
  const used = `${count(leases.length, "address")} in use`;
  const details = { epoch: ipam.epoch(), pools, ...(lost.length > 0 && { unclaimed: lost }) };
  if (fence.kind === "fenced") {
    const cutOff = leases.some((lease) => !isNodeAddress(lease))
      ? "; its containers reach no other node"
      : "";
    const summary = `no new addresses (${fence.why}), ${used}${cutOff}`;
    return statusRow("ipam", [{ code: "ipam-fenced", summary, fix: "see the row `server`" }], { details });
  }
  if (lost.length > 0) {
    const summary = `the servers do not know the blocks ${lost.join(", ")} of this node`;
    const fix =
      ipam.unclaimedLeases().length === 0
        ? "if this persists, their store or this node's disk was restored from an older copy: run `heddle node forget` for this node"
        : "remove the containers that `heddle ipam show` lists with these addresses";
    return statusRow("ipam", [{ code: "blocks-unknown", summary, fix }], { details });
  }
  const shortages = ipam.shortages();
  const stranded = remains.leases.filter((lease) => !isNodeAddress(lease));
  const problems = [
    ...leaseProblems(ipam.leaseTime()),
    ...(stranded.length > 0 ? [removedNetworkProblem(stranded)] : []),
    ...shortages.map(shortageProblem),
  ];
  return statusRow("ipam", problems, {
    ok: used,
    details: { ...details, ...(shortages.length > 0 && { shortages }) },
  });
}

/** A connected node renews its lease after a tenth at the latest. */
function leaseProblems(time: ReturnType<NodeIpam["leaseTime"]>): Problem[] {
  if (!time || time.leftMs > time.lengthMs / 2) return [];
  const summary = `the node lease ends in ${formatAge(time.leftMs)}, and the containers then lose their connections to other nodes`;
  return [{ code: "lease-ending", summary, fix: "restore the connection to a server" }];
}

function removedNetworkProblem(leases: readonly AddressLease[]): Problem {
  const networks = someOf([...new Set(leases.map(({ network }) => network))]);
  return {
    code: "network-removed",
    summary: `containers still have ${count(leases.length, "address")} of a removed network (${networks})`,
    fix: "remove the containers that `heddle ipam show` lists in that network",
  };
}

function shortageProblem({ network, pools }: Shortage): Problem {
  const full = pools.length === 1 ? `pool ${pools[0]} is full` : `pools ${pools.join(", ")} are full`;
  return {
    code: "pool-full",
    summary: `no container can join network "${network}" on this node: ${full}`,
    fix: `stop containers, or add a pool with \`heddle network update ${shellWord(network)} --pool CIDR\``,
  };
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

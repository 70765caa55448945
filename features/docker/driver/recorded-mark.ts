/**
 * The mark of a Docker network (../../endpoint/network-mark.ts). A record of 0.9.0 or earlier has none, and its name may have
 * passed to another owner before the node's upgrade. Its subnets and its age then tell whether it was made for the current network.
 */
import { cidrOverlaps } from "../../../base/addr/index.ts";
import { markOf } from "../../../plugins/index.ts";
import type { PlannedNetwork } from "./fabric-plan.ts";
import type { DockerJournal } from "./journal.ts";
import type { DockerNetwork } from "./records.ts";

/** A node and a server have written the two times. Their clocks may differ by this much without stopping a container. */
const clockDifferenceMaxMs = 3_600_000;

/** The owner of the earlier network is unknown. It counts as the operator, so that its containers stay out of every tenant's. */
const earlierMark = markOf({});

/** @param network has the record's name now */
export function recordedMark(
  journal: Pick<DockerJournal, "pools">,
  record: DockerNetwork,
  network: Pick<PlannedNetwork, "pools" | "labels" | "createdAtMs" | "generation"> | undefined,
): string | undefined {
  if (record.mark !== undefined || !network) return record.mark;
  const subnets = journal.pools.list().filter(({ takenBy }) => takenBy === record.id);
  const hasOtherSubnets =
    subnets.length > 0 &&
    !subnets.some((subnet) => network.pools.some(({ cidr }) => cidrOverlaps(cidr, subnet.cidr)));
  const isOlder = record.createdAtMs + clockDifferenceMaxMs < (network.createdAtMs ?? 0);
  return hasOtherSubnets || isOlder ? earlierMark : markOf(network);
}

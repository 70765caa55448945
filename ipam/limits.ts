/**
 * Limits and timeouts of the address plan. Each is defined where it is used, and collected here for status
 * output and documentation.
 */

import { claimReadsAtOnceMax } from "./authority/confirm-claims.ts";
import { leaseLengthLimits } from "./authority/lease-lengths.ts";
import { reclaimEveryMs, silenceStoredEveryMs } from "./authority/lease-watch.ts";
import { networksMax } from "./authority/network-plan.ts";
import { retiredNodeLeasesMax } from "./authority/node-leases.ts";
import { vacatedBlocksMax } from "./authority/vacated-blocks.ts";
import { reclaimAfterDefaultMs, shortMarginMs } from "./fence.ts";
import { waitingStepsMax } from "./node/commit-queue.ts";
import { ownerTextMax } from "./node/node-allocate.ts";
import { regainsAtOnceMax } from "./node/node-claims.ts";
import { claimsPerAllocationMax, quarantineDefaultMs, tickIntervalMs } from "./node/node-ipam.ts";
import { renewalJournalIntervalMs } from "./node/node-step.ts";
import { deniedRangesMax } from "./plan/denied-ranges.ts";
import { blockAddressesMax, excludesMax, poolsMax } from "./plan/network.ts";
import { networkLabelsMax } from "./plan/network-labels.ts";
import { attemptsMax } from "./plan/plan-reader.ts";
import { inventoryBytesMax, peersMax } from "./recovery/index.ts";

export const ipamLimits = {
  networksMax,
  poolsMax,
  excludesMax,
  deniedRangesMax,
  networkLabelsMax,
  blockAddressesMax,
  ownerTextMax,
  waitingStepsMax,
  claimsPerAllocationMax,
  regainsAtOnceMax,
  claimReadsAtOnceMax,
  attemptsMax,
  retiredTermsMax: retiredNodeLeasesMax,
  peersMax,
  statementBytesMax: inventoryBytesMax,
  reclaimAfterMs: reclaimAfterDefaultMs,
  ...leaseLengthLimits,
  shortMarginMs,
  reclaimEveryMs,
  silenceStoredEveryMs,
  vacatedBlocksMax,
  quarantineMs: quarantineDefaultMs,
  tickIntervalMs,
  renewalJournalIntervalMs,
} as const;

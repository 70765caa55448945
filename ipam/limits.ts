/**
 * Limits and timeouts of the address plan. Each is defined where it is used, and collected here for status
 * output and documentation.
 */

import { networksMax, retiredNodeLeasesMax } from "./authority/index.ts";
import { marginDefaultMs, reclaimAfterDefaultMs } from "./fence.ts";
import {
  claimsPerAllocationMax,
  ownerTextMax,
  quarantineDefaultMs,
  renewalJournalIntervalMs,
  tickIntervalMs,
  waitingStepsMax,
} from "./node/index.ts";
import { attemptsMax, blockAddressesMax, excludesMax, networkLabelsMax, poolsMax } from "./plan/index.ts";
import { inventoryBytesMax, peersMax } from "./recovery/index.ts";

export const ipamLimits = {
  networksMax,
  poolsMax,
  excludesMax,
  networkLabelsMax,
  blockAddressesMax,
  ownerTextMax,
  waitingStepsMax,
  claimsPerAllocationMax,
  attemptsMax,
  retiredTermsMax: retiredNodeLeasesMax,
  peersMax,
  statementBytesMax: inventoryBytesMax,
  reclaimAfterMs: reclaimAfterDefaultMs,
  marginMs: marginDefaultMs,
  quarantineMs: quarantineDefaultMs,
  tickIntervalMs,
  renewalJournalIntervalMs,
} as const;

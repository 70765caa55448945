/** Recovers an address plan from the nodes: the mark in the store, the nodes' inventories, and the resulting plan. */

export type { Concession } from "./concessions.ts";
export { encodeInventory, inventoryBytesMax, type NodeInventory, nodesAfter, peersMax } from "./inventory.ts";
export { Recovery, type ReportedInventory, type Reporter } from "./recovery.ts";
export {
  assertGivenUp,
  gatheringMark,
  isGathering,
  offsetAbove,
  offsetOf,
  olderStoreProblem,
  type RecoveryMark,
  type RunningRecovery,
  runningRecovery,
} from "./recovery-mark.ts";

/** A server loads the recovery only when there is one. */
export const loadRecovery = async () => (await import("./recovery.ts")).Recovery;

/** Recovers an address plan from the nodes: the mark in the store, the nodes' inventories, and the resulting plan. */

export { encodeInventory, inventoryBytesMax, type NodeInventory, nodesAfter, peersMax } from "./inventory.ts";
export { Recovery, type ReportedInventory } from "./recovery.ts";
export { assertGivenUp, gatheringMark, isGathering, offsetOf, otherStoreFix } from "./recovery-mark.ts";

/** A server loads the recovery only when there is one. */
export const loadRecovery = async () => (await import("./recovery.ts")).Recovery;

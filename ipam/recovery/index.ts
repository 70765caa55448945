/** Recovers an address plan from the nodes: the mark in the store, the nodes' inventories, and the resulting plan. */

export { encodeInventory, inventoryBytesMax, type NodeInventory, peersAfter, peersMax } from "./inventory.ts";
export { gatheringMark, Recovery, type ReportedInventory } from "./recovery.ts";
export { isGathering, offsetOf } from "./recovery-mark.ts";

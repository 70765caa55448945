/** Tracked flows: those that contradict the node's endpoints, published ports and service instances are deleted. */
export type { CrowdedKind, CrowdedTable, FabricAddresses } from "./crowded-table.ts";
export { FlowSweeper } from "./flow-sweeper.ts";
export type { GapCloser } from "./gap-closer.ts";
export { purgeFlows } from "./purge-flows.ts";
export type { Opening } from "./refused-flow.ts";
export type { RemoteRelease } from "./stale-flow.ts";

export const loadCrowdedTable = async () => (await import("./crowded-table.ts")).CrowdedTable;

/** Most nodes never lose their rules. */
export const loadGapCloser = async () => ({
  ...(await import("./gap-closer.ts")),
  ...(await import("./refused-flow.ts")),
});

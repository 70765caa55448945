/** Tracked flows: those that contradict the node's endpoints, published ports and service instances are deleted. */
export { FlowSweeper } from "./flow-sweeper.ts";
export { purgeFlows } from "./purge-flows.ts";
export type { RemoteRelease } from "./stale-flow.ts";

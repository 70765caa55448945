/** The flows that conntrack tracks. */
export type * from "./flow.ts";
export { isPickedUp, readTuple, writeFlowLookup } from "./flow-codec.ts";
export { deleteFlows, filteredFlowsMin, flowFiltersMax, netfilterProtocol } from "./flows.ts";

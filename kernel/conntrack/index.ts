/** The flows that conntrack tracks. */
export type { Flow, FlowFilter, FlowProtocol, FlowTuple } from "./flow.ts";
export { deleteFlows, filteredFlowsMin, flowFiltersMax, netfilterProtocol } from "./flows.ts";

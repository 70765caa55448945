/** The flows that conntrack tracks. */
export type { Flow, FlowFilter } from "./flow.ts";
export { deleteFlows, filteredFlowsMin, flowFiltersMax, netfilterProtocol } from "./flows.ts";

/** The packet filter of network policies. */
export { type FilterInput, groupsOf, indexGroups, type PolicyEndpoint } from "./design-filter.ts";
export { policyTableName } from "./filter-table.ts";
export { PolicyFilter } from "./policy-filter.ts";
export { refusingTables, segmentFamily } from "./script.ts";

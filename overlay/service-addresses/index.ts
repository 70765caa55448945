/** Service addresses: the kernel balances each over the healthy instances of its service. */
export { type BalancerChange, type BalancerDesired, ServiceBalancer } from "./balancer.ts";
export { readServiceTargets } from "./read-targets.ts";
export { servicesTableName } from "./script.ts";
export type { ServiceAddress, ServiceTarget } from "./service-address.ts";
export { readServiceRanges, serviceRoutes } from "./service-routes.ts";

/** Addresses of services: which service has one, and where it leads. */
export {
  AddressAssigner,
  lacksAddress,
  serviceAddressHoldMs,
  serviceRangesWrite,
} from "./address-assigner.ts";
export { drawServiceRanges, serviceAddressesMax } from "./address-plan.ts";
export {
  asksForPublicAddress,
  type BalancedInstance,
  balancedService,
  healthyInstance,
  metaKeys,
} from "./balanced-service.ts";
export { virtualPortsMax } from "./port-map.ts";
export { withVirtualTag } from "./virtual-tag.ts";

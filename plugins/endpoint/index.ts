/** Container interfaces for all plugins. */
export { containerName, containerNameCharsMax, shortId } from "./container-name.ts";
export { containerNetworks } from "./container-networks.ts";
export { withinDeadline } from "./deadline.ts";
export type {
  AttachRequest,
  CompleteEndpoint,
  Endpoint,
  EndpointAddress,
  EndpointForm,
  EndpointRef,
  PortRequest,
} from "./endpoint.ts";
export { nameRecords } from "./endpoint-names.ts";
export { hasLeases } from "./leases.ts";
export { type OperationLimits, OperationQueue } from "./operation-queue.ts";
export { type EndpointLimits, endpointLimits } from "./options.ts";
export { peerEndpoints } from "./peer-endpoints.ts";
export type {
  AddressSource,
  EndpointFlows,
  EndpointLinks,
  Lease,
  NetworkDirectory,
  NetworkView,
} from "./ports.ts";
export { EndpointService } from "./service.ts";

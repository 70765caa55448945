/** The endpoint service, which attaches containers for every engine, and the CNI plugin. */
export { delegatedPools, isNodeGateway } from "./cni/delegated.ts";
export {
  type InstallAction,
  installCni,
  installedNetwork,
  installedSocket,
  uninstallCni,
} from "./cni/install.ts";
export { listsBefore } from "./cni/list-names.ts";
export const loadInstalledLists = () => import("./cni/installed-lists.ts");
export const loadCniPlugin = () => import("./cni/plugin.ts");
export type { CniAnswer } from "./cni/answer.ts";
export { isTemporary } from "./cni/failure.ts";
export { attempt } from "./cni/install.ts";
export { searchDomains } from "./cni/podman-dns.ts";
export { CniServer } from "./cni/server.ts";
export { buildShim, failureTexts, isShim } from "./cni/shim/shim.ts";
export { staticProgram } from "./cni/shim/static-program.ts";
export { containerName, containerNameCharsMax, isPodmanRequest, shortId } from "./endpoint/container-name.ts";
export { containerNetworks } from "./endpoint/container-networks.ts";
export { drawnOwner, isDockerOwner, isDrawnOwner, namedOwner } from "./endpoint/docker-owners.ts";
export type {
  AttachRequest,
  Endpoint,
  EndpointForm,
  EndpointRef,
  PodmanSettings,
  PortRequest,
} from "./endpoint/endpoint.ts";
export { hasOwnName, nameRecords } from "./endpoint/endpoint-names.ts";
export { hasLeases } from "./endpoint/leases.ts";
export { isLeftOver, leftOverRefusal, markOf } from "./endpoint/network-mark.ts";
export { OperationQueue } from "./endpoint/operation-queue.ts";
export type { EndpointLimits } from "./endpoint/options.ts";
export type {
  AddressSource,
  EndpointFlows,
  EndpointLinks,
  Lease,
  NetworkDirectory,
  NetworkView,
} from "./endpoint/ports.ts";
export { collides, type PortClaimant, type ReservedPorts, resolvePorts } from "./endpoint/published-ports.ts";
export { EndpointService } from "./endpoint/service.ts";
export { countPorts, type EndpointTenants } from "./endpoint/tenant-rules.ts";
export { listenPrivately, removeSocket } from "./unix-socket.ts";

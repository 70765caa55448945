/** The interfaces to container engines: the endpoint service and the plugins that use it. */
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
export { CniServer } from "./cni/server.ts";
export { isUnprotected, trustedInterfaces, unfollowedOptions } from "./docker/driver/bridge-options.ts";
export { DockerDriver, driverName } from "./docker/driver/docker-driver.ts";
export type { FabricPlan } from "./docker/driver/fabric-plan.ts";
export { installDocker, installedDockerSocket, specPath, uninstallDocker } from "./docker/driver/install.ts";
export { DockerJournal } from "./docker/driver/journal.ts";
export { endpointRef } from "./docker/driver/network-driver.ts";
export { createOption, isMadeName, markOption, networkOption } from "./docker/driver/network-options.ts";
export { isDockerOwner } from "./docker/driver/owners.ts";
export { recordedMark } from "./docker/driver/recorded-mark.ts";
export type { DockerEndpoint, DockerNetwork } from "./docker/driver/records.ts";
export { EngineClient } from "./docker/engine/engine-client.ts";
export type { ListedContainer } from "./docker/engine/listed-container.ts";
export { type EngineNetwork, swarmDriverName } from "./docker/engine/network.ts";
export { EngineBridges } from "./docker/engine-dns/bridges.ts";
export {
  configuredServers,
  type EngineProcess,
  engineBridgeDefaults,
  engineConfigPath,
  engineResolver,
  engineSocket,
  findEngine,
  flagOf,
  watchResolver,
} from "./docker/engine-dns/engine-process.ts";
export { type DnsChange, installEngineDns, uninstallEngineDns } from "./docker/engine-dns/install.ts";
export { cutOffFromDns, hasOwnDns, lanFix, otherResolvers } from "./docker/engine-dns/other-resolvers.ts";
export type { CheckAccess } from "./docker/registrar/check-scope.ts";
export { tenantsOf } from "./docker/registrar/container-tenant.ts";
export { DockerLabels } from "./docker/registrar/docker-labels.ts";
export { unroutedContainers } from "./docker/registrar/docker-provider.ts";
export {
  type Attachment,
  type ContainerFacts,
  isIpv6Only,
  ownServersIn,
  swarmServiceLabel,
} from "./docker/registrar/facts.ts";
export { ImageRequests } from "./docker/registrar/image-requests.ts";
export { isOfPodman, podmanEngineId, seenBy } from "./docker/registrar/owned.ts";
export { markProcess } from "./docker/registrar/process-watch.ts";
export { type EngineChange, Registrar } from "./docker/registrar/registrar.ts";
export type { Restarter, RestarterStatus } from "./docker/restarter/restarter.ts";
export { containerName, containerNameCharsMax, isPodmanRequest, shortId } from "./endpoint/container-name.ts";
export { containerNetworks } from "./endpoint/container-networks.ts";
export type { AttachRequest, Endpoint, EndpointRef } from "./endpoint/endpoint.ts";
export { hasOwnName, nameRecords } from "./endpoint/endpoint-names.ts";
export { hasLeases } from "./endpoint/leases.ts";
export { isLeftOver, markOf } from "./endpoint/network-mark.ts";
export type { EndpointLimits } from "./endpoint/options.ts";
export type { AddressSource, EndpointFlows, EndpointLinks, Lease, NetworkView } from "./endpoint/ports.ts";
export { collides, type PortClaimant, type ReservedPorts } from "./endpoint/published-ports.ts";
export { EndpointService } from "./endpoint/service.ts";
export { countPorts, type EndpointTenants } from "./endpoint/tenant-rules.ts";
export * from "./netavark/index.ts";

export const loadAccessReview = () => import("./docker/driver/access-review.ts");
export const loadRemovalPlugin = () => import("./docker/driver/removal-plugin.ts");
export const loadRestarter = () => import("./docker/restarter/restarter.ts");
export const loadSwarmPlugin = () => import("./docker/driver/swarm-plugin.ts");
export const loadPortBindings = () => import("./docker/driver/port-bindings.ts");

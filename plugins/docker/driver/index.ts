/** Heddle as network driver and IPAM driver of a Docker Engine. */
export { type CollectorLimits, collectorLimits } from "./collector.ts";
export { DockerDriver, driverName } from "./docker-driver.ts";
export { type DockerPluginLimits, dockerPluginLimits } from "./docker-plugin.ts";
export type { FabricPlan } from "./fabric-plan.ts";
export { installDocker, specPath, uninstallDocker } from "./install.ts";
export { DockerJournal, type DockerJournalLimits, dockerJournalLimits } from "./journal.ts";
export { endpointRef } from "./network-driver.ts";
export { isDockerOwner } from "./owners.ts";
export { type PluginServerLimits, pluginServerLimits } from "./plugin-server.ts";

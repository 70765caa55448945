/** Heddle as the name server of all containers of a Docker Engine. */
export { EngineBridges } from "./bridges.ts";
export {
  engineConfigPath,
  engineResolver,
  engineSocket,
  findEngine,
  watchResolver,
} from "./engine-process.ts";
export { type DnsChange, installEngineDns, uninstallEngineDns } from "./install.ts";
export { cutOffFromDns, lanFix, type OtherResolvers, otherResolvers } from "./other-resolvers.ts";

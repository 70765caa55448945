/**
 * The processes with all their features: start and purge. Commands load this file, so it exports no part; the
 * lists of parts are loaded on demand.
 */

export type { PublicAddressShape } from "./addresses/server/routes.ts";
export type { WithdrawnPrefixes } from "./bgp/agent/bgp-component.ts";
export type { BgpPeerShape } from "./bgp/server/routes.ts";
export {
  isFinished as isMoveFinished,
  isRedirected,
  replacedUnit,
  spareOffset,
} from "./consul-move/host/places.ts";
export type { Outcome as ConsulMoveOutcome } from "./consul-move/messages.ts";
export { installDocker, installedDockerSocket, uninstallDocker } from "./docker/driver/install.ts";
export { EngineClient } from "./docker/engine/engine-client.ts";
export {
  type EngineProcess,
  engineConfigPath,
  engineResolver,
  engineSocket,
  findEngine,
  flagOf,
} from "./docker/engine-dns/engine-process.ts";
export { type DnsChange, installEngineDns, uninstallEngineDns } from "./docker/engine-dns/install.ts";
export { installNetavark, uninstallNetavark } from "./docker/netavark/install.ts";
export { lanFix } from "./docker/problems.ts";
export type { Encryption } from "./encryption/routes.ts";
export { KubernetesClient } from "./kubernetes/client/client.ts";
export type { KubernetesObject } from "./kubernetes/client/objects/object.ts";
export { nodeNameInFabric } from "./kubernetes/cluster-access.ts";
export type { LeaseLengths } from "./lease-lengths/routes.ts";
export type { PathsDetails, ProbedNode } from "./paths/paths-component.ts";
export type { PeerRoutes } from "./peers/peer.ts";
export { type PeerDns, printPeerFile } from "./peers/peer-file.ts";
export type { Confirmed, PeerChange } from "./peers/server/directory.ts";
export type { ShownPeer } from "./peers/shown-peer.ts";
export { Observation } from "./policy/suggest/observation.ts";
export { judgeBy } from "./policy/suggest/replay.ts";
export {
  type Choice,
  isChosen,
  type SuggestedPolicy,
  suggestPolicies,
} from "./policy/suggest/suggest-policies.ts";
export { suggestionYaml } from "./policy/suggest/suggestion-yaml.ts";
export { unwatchedJobs } from "./policy/suggest/unwatched-jobs.ts";
export { assertJournalFound, planPurge, purge } from "./purge.ts";
export type { ShownRoute } from "./routes/server/shown-route.ts";
export type { Declaration } from "./sets/declaration/schema.ts";
export { setLimits } from "./sets/limits.ts";
export type { ImportedSet, KeyOwner, PlanStep, SetPlan, SetRequest, SetSummary } from "./sets/shapes.ts";
export { loadParts, startAgent, startServer, startUp } from "./start.ts";
export type {
  Holdings,
  NewTenant,
  NewTenantToken,
  QuotaChanges,
  Tenant,
  TenantToken,
} from "./tenants/shapes.ts";
export type { Upgrade } from "./upgrade/routes.ts";

/** Loads the test of whether the fast path suits this host, for the set-up and the doctor. */
export const loadFastPathObstacles = () => import("./fast-path/obstacles.ts");

/** Loads the functions that read the Consul agent of this host. */
export const loadConsulHost = () => import("./consul-move/host/index.ts");

/** Loads the schema of declarations, which only the commands for sets need. */
export const loadDeclarations = () => import("./sets/declaration/index.ts");

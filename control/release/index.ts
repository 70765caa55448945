/** The capabilities of each release, and compatibility between releases: docs/internals/decisions/processes.md#capabilities. */
export {
  type Capability,
  capabilities,
  capabilitiesInUse,
  type FabricUse,
  featureOf,
} from "./capabilities.ts";
export {
  capabilitiesOfVersion,
  offers,
  releaseOfNode,
  releaseOfServer,
  unknownVersion,
} from "./peer-release.ts";
export { withheldBy } from "./retention.ts";
export { assertOffered, describeShortfall, findShortfalls, type Member, membersOf } from "./shortfalls.ts";

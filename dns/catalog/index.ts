/** The catalog as DNS reads it, and the choice of the instances that an answer may name. */

export { CatalogAge, type ContactState, type ServerContact } from "./catalog-age.ts";
export {
  type CatalogChange,
  type CatalogReader,
  changeKey,
  type FailingCheck,
  type FederatedCatalog,
  failbackDue,
  type InstanceStatus,
  instanceKey,
  type KeyTree,
  type MaybePromise,
  type NodeAnswer,
  placeOf,
  type QueryAnswer,
  type Remote,
  type ReverseTarget,
  remoteChange,
  type ServiceInstance,
} from "./catalog-reader.ts";
export {
  anyInstance,
  type Choice,
  type ChoicePolicy,
  type ChosenInstances,
  chooseInstances,
  type HealthPolicy,
  type InstanceSelector,
  isNamed,
  type SubsetPolicy,
  usableInstances,
  type Verdict,
} from "./choose-instances.ts";
export { DampedCatalog } from "./damped-catalog.ts";
export { dampingDefaults } from "./flap-damping.ts";
export { type ClientLocation, nearestFirst } from "./proximity.ts";
export { textHash } from "./stable-subset.ts";

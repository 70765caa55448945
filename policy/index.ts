/**
 * Network policies: their model, their Kubernetes form, and the reference implementation of their meaning.
 * `decide(policies, connection, direction)` returns the rule that allows a connection, or the policies that refuse it.
 */
export { allows, applying, decide, decideAudit, decideQuery, type PolicyEnd, selects } from "./allows.ts";
export { isOwnAnnotation } from "./annotations.ts";
export {
  domainPattern,
  domainPatternsOf,
  isDomainPattern,
  matchesDomainName,
  patternsOfRule,
  usesDomainNames,
} from "./domain-names.ts";
export { GroupIndex } from "./group-index.ts";
export { type KubernetesPolicy, policyShape } from "./kubernetes-form.ts";
export { type LabelSelector, type Labels, labelSelector, matchesLabels } from "./label-selector.ts";
export { isLabelKey, isLabelValue, labelSyntax } from "./label-syntax.ts";
export {
  allPorts,
  type LabelledNetwork,
  type NamedPort,
  type NetworkPolicy,
  networkNameLabel,
  nodeLabels,
  nodesLabel,
  nodesNetwork,
  type PolicyPeer,
  type PolicyRule,
  type PortRange,
} from "./network-policy.ts";
export {
  egressPortsOf,
  type FurtherLabels,
  groupIdsOf,
  groupsDigest,
  hasMembers,
  isGroupNetwork,
  isSelectorPeer,
  labelSetsOf,
  type PeerGroup,
  peerGroup,
  peerGroupsOf,
  portGroupId,
  selectsNetwork,
  selectsNodes,
} from "./peer-group.ts";
export {
  clusterLabel,
  defaultPodNetwork,
  isOfCluster,
  type Pod,
  type PodPort,
  parseScope,
  scopeOf,
} from "./pod.ts";
export { defaultPolicyNetwork, inAuditMode, plainPolicy, policyOf } from "./policy-of.ts";
export { assertNetworksExist, assertNotOfCluster, namesakeScope } from "./policy-scope.ts";
export {
  isLargePolicy,
  policyBytesMax,
  policyRulesBytesMax,
  rangeBytesOf,
  sizeMistake,
} from "./policy-size.ts";
export { assertEffective, auditWarnings, policyWarnings } from "./policy-warnings.ts";
export { SelectorIndex } from "./selector-index.ts";
export {
  closedRead,
  closingSpec,
  type ListedPolicy,
  listedPolicy,
  listedPolicyShape,
  readSpec,
  readStoredPolicy,
  storedPolicy,
  withoutSubstitute,
} from "./stored-policy.ts";
export { whyValueIsNeeded } from "./written-values.ts";

/** Loads the YAML parser, which agents and servers do not need. */
export const loadPolicyReader = () => import("./read-policies.ts");
export const loadPolicyWriter = () => import("./describe-policy.ts");
export const loadMistakeFinder = () => import("./explain-mistake.ts");
export { assertPolicyOfTenant, namesTenant } from "./tenant-policy.ts";

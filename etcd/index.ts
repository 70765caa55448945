/** Runs an etcd member for a server: the program, its certificates, its life, and the care of the cluster. */
export { etcdPorts } from "./addresses.ts";
export type { ClusterView, MemberView } from "./cluster-view.ts";
export {
  checkEtcdHost,
  EtcdMember,
  etcdPhase,
  isOnlyVoter,
  type MemberOptions,
  purgeEtcd,
  stopEtcd,
} from "./etcd-member.ts";
export { type ForceOutcome, InspectedMember } from "./inspected-member.ts";
export { memberLimits } from "./limits.ts";
export type { Invitation } from "./member-directory.ts";
export { findEtcd, packagedEtcd } from "./program.ts";

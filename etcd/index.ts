/** Runs an etcd member for a server: the program, its certificates, its life, and the care of the cluster. */
export { missingAddress } from "./address-problems.ts";
export { etcdPorts } from "./addresses.ts";
export type { ClusterView, MemberView } from "./cluster-view.ts";
export { copyError } from "./copied-member.ts";
export { EtcdMember } from "./etcd-member.ts";
export { InspectedMember } from "./inspected-member.ts";
export { memberLimits } from "./limits.ts";
export type { Invitation } from "./member-directory.ts";
export { checkEtcdHost, etcdPhase, isOnlyVoter, purgeEtcd, stopEtcd } from "./member-host.ts";
export type { MemberOptions } from "./member-options.ts";
export { announceMoves } from "./moved-members.ts";
export { findEtcd, packagedEtcd, packagedPrograms } from "./program.ts";

/**
 * Runs an etcd member for a server: the program, its certificates, its life, and the care of the cluster. Commands load this file
 * on demand.
 */
export { copyError } from "./copied-member.ts";
export { InspectedMember } from "./inspected-member.ts";
export { stopEtcd } from "./member-host.ts";
export { announceMoves } from "./moved-members.ts";
export { findEtcd } from "./program.ts";

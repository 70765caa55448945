/** Checks, ends and deletes the member of a host while no server has opened it. */
import { existsSync } from "node:fs";
import type { Ip } from "../../../../base/addr/index.ts";
import type { Clock } from "../../../../base/clock/index.ts";
import { assertPortsFree } from "./addresses.ts";
import { EtcdProcess } from "./etcd-process.ts";
import { memberLimits } from "./limits.ts";
import { MemberDirectory, type MemberRecord } from "./member-directory.ts";
import { removePortTable } from "./port-table.ts";
import { type EtcdProgram, findEtcd } from "./program.ts";

/**
 * Checks that this host can run a new member, and changes nothing. `version` is that of an invitation.
 * @throws ETCD_PROGRAM_UNFIT, ETCD_CANNOT_LISTEN
 */
export async function checkEtcdHost(
  { address, programs }: { readonly address: Ip; readonly programs?: readonly string[] },
  version?: string,
): Promise<EtcdProgram> {
  const program = await findEtcd(version, programs);
  await assertPortsFree(address);
  return program;
}

/** Returns the phase of the directory's member; undefined if it has none. @throws ETCD_MEMBER_STATE */
export function etcdPhase(directory: string): MemberRecord["phase"] | undefined {
  return new MemberDirectory(directory).read()?.phase;
}

/** True if the directory has the cluster's only voter, as far as its readable record says. */
export function isOnlyVoter(path: string): boolean {
  try {
    const directory = new MemberDirectory(path);
    const record = directory.read();
    if (record?.phase !== "member" || !directory.hasData) return false;
    return record.members.every(({ id, isLearner }) => isLearner || id === record.id);
  } catch {
    return false;
  }
}

/** Ends the etcd of a directory whose server does not run. */
export function stopEtcd(directory: string, clock: Clock): Promise<void> {
  return new EtcdProcess(new MemberDirectory(directory), clock, memberLimits).stop();
}

/** Ends the etcd of a directory whose server does not run, and deletes the directory and the rules for its ports. The cluster is not told. */
export async function purgeEtcd(directory: string, clock: Clock): Promise<void> {
  await stopEtcd(directory, clock);
  if (existsSync(directory)) await removePortTable();
  new MemberDirectory(directory).delete();
}

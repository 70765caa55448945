/** Deletes a server's member of etcd. No server of this data directory may run meanwhile. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../../base/clock/index.ts";
import { etcdPhase, isOnlyVoter, purgeEtcd, stopEtcd } from "../../../etcd/index.ts";
import { joinRecordPath, memberDirectory, writeJoinRecord } from "./join-record.ts";

/**
 * `heddle down --purge`: ends etcd and deletes the member, and returns these steps. The only voter keeps its data, because
 * that is the fabric's store. The marker of the store stays too, so that the next start does not found another fabric.
 */
export async function purgeMember(
  dataDir: string,
  { isDryRun, keepsData }: { readonly isDryRun: boolean; readonly keepsData: boolean },
): Promise<readonly string[]> {
  const directory = memberDirectory(dataDir);
  if (keepsData || isOnlyVoter(directory)) {
    if (!isDryRun) await stopEtcd(directory, systemClock);
    return [
      "stop etcd",
      ...(keepsData ? [] : [`# ${directory} stays, because no other server votes in etcd`]),
    ];
  }
  if (!isDryRun) {
    await stopEtcd(directory, systemClock);
    writeJoinRecord(dataDir, {});
    await purgeEtcd(directory, systemClock);
  }
  return [
    "stop etcd",
    `rm -r ${directory}`,
    "# if `heddle server ls` on another server still lists this one, run `heddle server forget NAME` there",
  ];
}

/** True if the cluster has removed the member of this data directory. @throws ETCD_MEMBER_STATE */
export function isMemberRemoved(dataDir: string): boolean {
  return etcdPhase(memberDirectory(dataDir)) === "removed";
}

/** Makes the data directory of a removed server that of a node. The member goes last, because it shows that a step remains. */
export async function dropRemovedMember(dataDir: string): Promise<void> {
  for (const path of [join(dataDir, "store.sqlite"), joinRecordPath(dataDir)]) rmSync(path, { force: true });
  await purgeEtcd(memberDirectory(dataDir), systemClock);
}

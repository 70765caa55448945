/** `heddle down --purge` for a server's member of etcd. No server of this data directory may run meanwhile. */
import { systemClock } from "../../../base/clock/index.ts";
import { isOnlyVoter, purgeEtcd, stopEtcd } from "../../../etcd/index.ts";
import { memberDirectory, writeJoinRecord } from "./join-record.ts";

/**
 * Ends etcd and deletes the member, and returns these steps. The only voter keeps its data, because that is the fabric's
 * store. The marker of the store stays too, so that the next start does not found another fabric.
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

/** Deletes a server's member of etcd. No server of this data directory may run meanwhile. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { copiedMachine, isCopied } from "../../process/machine.ts";
import { joinRecordPath, memberDirectory, spareDirectory, writeJoinRecord } from "./join-record.ts";
import { InspectedMember } from "./member/inspected-member.ts";
import { memberLimits } from "./member/limits.ts";
import { etcdPhase, isOnlyVoter, purgeEtcd, stopEtcd } from "./member/member-host.ts";
import { removePortTable } from "./member/port-table.ts";

export interface PurgeRequest {
  /** `keep` and `delete` are the operator's words. Without either, the data goes only if the cluster no longer needs it. */
  readonly data: "keep" | "delete" | undefined;
  readonly isDryRun: boolean;
}

/**
 * Asks the members.
 * @throws ETCD_CHANGE_REFUSED or DAEMON_MACHINE_COPIED if this server votes and other servers answer, or if it cannot ask them
 */
export async function assertMayDeleteMember(dataDir: string): Promise<void> {
  const member = await InspectedMember.open(
    memberDirectory(dataDir),
    systemClock,
    memberLimits.beforeDeleteMs,
  ).catch((cause: unknown) => {
    throw new FabricError(
      "ETCD_CHANGE_REFUSED",
      "delete this server's data: its record of etcd is unreadable, so it may still vote; run `heddle server forget NAME` on another server, and then `heddle down --purge --delete-etcd-data --force` here",
      { cause },
    );
  });
  const others = member?.role === "voter" ? member.answeringOthers : [];
  if (others.length === 0) return;
  // The member that votes is the original's.
  if (isCopied(dataDir)) throw copiedMachine(dataDir);
  const fix = member?.view.hasQuorum
    ? "run `heddle server leave` first"
    : "first repair the quorum, as `heddle server ls` advises, and run `heddle server leave`";
  throw new FabricError(
    "ETCD_CHANGE_REFUSED",
    `delete this server's data: it votes in the etcd that it shares with ${others.join(", ")}; ${fix}; if you give up all servers, run \`heddle down --purge --delete-etcd-data --force\``,
  );
}

/**
 * `heddle down --purge`: ends etcd, deletes the member if that is requested or harmless, and returns these steps. The only
 * voter always keeps its data, because that is the fabric's store. The marker of the store stays too, so that the next start
 * does not found another fabric.
 */
export async function purgeMember(
  dataDir: string,
  { data, isDryRun }: PurgeRequest,
): Promise<readonly string[]> {
  const directory = memberDirectory(dataDir);
  const isOnly = isOnlyVoter(directory);
  const isNeeded = async () => (await inspect(dataDir))?.role !== "none";
  const isKept = data === "keep" || (data === "delete" ? isOnly : await isNeeded());
  if (!isDryRun) await stopEtcd(directory, systemClock);
  const stop = ["stop etcd", ...(await removePortTable(isDryRun))];
  if (isKept) {
    const why = isOnly
      ? "no other server votes in etcd"
      : "this server is a member of etcd; start Heddle again, or remove this server with `heddle forget NAME` on another one";
    return [...stop, ...(data === "keep" ? [] : [`# ${directory} stays, because ${why}`])];
  }
  if (!isDryRun) {
    writeJoinRecord(dataDir, {});
    rmSync(spareDirectory(dataDir), { recursive: true, force: true });
    await purgeEtcd(directory, systemClock);
  }
  const listed =
    "# if `heddle server ls` on another server still lists this one, run `heddle forget NAME` there";
  return [...stop, `rm -r ${directory}`, ...(data === "delete" ? [listed] : [])];
}

/** Returns undefined if the member's record cannot be read. */
function inspect(dataDir: string): Promise<InspectedMember | undefined> {
  return InspectedMember.open(memberDirectory(dataDir), systemClock).catch(() => undefined);
}

/** True if the cluster has removed the member of this data directory. @throws ETCD_MEMBER_STATE */
export function isMemberRemoved(dataDir: string): boolean {
  return etcdPhase(memberDirectory(dataDir)) === "removed";
}

/** Makes the data directory of a removed server that of a node. The member goes last, because it shows that a step remains. */
export async function dropRemovedMember(dataDir: string): Promise<void> {
  for (const path of [join(dataDir, "store.sqlite"), joinRecordPath(dataDir), spareDirectory(dataDir)])
    rmSync(path, { recursive: true, force: true });
  await purgeEtcd(memberDirectory(dataDir), systemClock);
}

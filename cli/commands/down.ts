/**
 * `heddle down [--purge] [--dry-run]`: stops the processes of this run directory. Containers stay connected, because the
 * kernel keeps its configuration. `--purge` also removes that configuration and the node's journal of addresses. The store
 * (keys, catalog, address plan) belongs to the fabric and is never removed. This server's copy of a replicated one goes only
 * after the server has left, or with `--delete-etcd-data`.
 *
 * A process of a systemd unit is stopped through systemd, which would otherwise restart it. The unit stays enabled.
 */

import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import {
  isSuspended,
  loadMemberPurge,
  memberDirectory,
  type RunningProcess,
  removeCrashRecords,
  runningProcesses,
} from "../../daemon/index.ts";
import { assertJournalFound, isRedirected, loadConsulHost, planPurge, purge } from "../../features/index.ts";
import { checkCapabilities, openKernel } from "../../kernel/index.ts";
import { endpointOfAlias, hostInterfaceName } from "../../overlay/index.ts";
import { type ConfirmFlags, confirm, listing } from "../confirm.ts";
import { connectAgent } from "../connection.ts";
import type { ProcessFlags } from "../options.ts";
import { print } from "../print.ts";
import { packagedRunDir, startingUnits, stopUnit, unitOf } from "../service-manager.ts";
import { undoEngineDns } from "./docker.ts";

interface DownFlags extends ProcessFlags, ConfirmFlags {
  readonly config?: string;
  readonly purge?: boolean;
  readonly keepEtcdData?: boolean;
  readonly deleteEtcdData?: boolean;
  readonly force?: boolean;
}

const stopTimeoutMs = 15_000;
const pollMs = 20;

export async function down(flags: DownFlags): Promise<void> {
  if (flags.purge && !flags.dryRun)
    checkCapabilities("undo the changes to the network", "`heddle down` stops your own processes");
  if (isRedirected(flags.dataDir) && flags.purge && !flags.force)
    (await loadConsulHost()).assertMayEndRedirect(flags.dataDir);
  const member =
    flags.purge && existsSync(memberDirectory(flags.dataDir)) ? await loadMemberPurge() : undefined;
  if (flags.deleteEtcdData && !flags.force) await member?.assertMayDeleteMember(flags.dataDir);
  if (flags.purge && !flags.force) await assertJournalFound(flags);
  if (flags.purge && !flags.dryRun) await confirmPurge(flags);
  const running = runningProcesses(flags.runDir);
  const units = new Set([
    ...running.flatMap(({ pid }) => unitOf(pid) ?? []),
    ...(flags.runDir === packagedRunDir ? startingUnits() : []),
  ]);
  const done = [
    ...running.map(({ role, pid }) => `stop heddle ${role} (process ${pid})`),
    ...units.values().map((unit) => `systemctl stop ${unit}`),
  ];
  if (flags.dryRun) {
    if (flags.purge) done.push(...(await planPurge(flags, await agentsPlan(flags, running))));
  } else {
    for (const unit of units) stopUnit(unit);
    for (const each of runningProcesses(flags.runDir)) await stop(each);
    removeCrashRecords(flags.runDir);
    if (flags.purge) done.push(...(await purge(flags)));
  }
  if (flags.purge) done.push(...undoEngineDns(flags));
  const data = flags.keepEtcdData ? "keep" : flags.deleteEtcdData ? "delete" : undefined;
  if (member)
    done.push(...(await member.purgeMember(flags.dataDir, { data, isDryRun: flags.dryRun ?? false })));
  print(flags, { dryRun: flags.dryRun ?? false, steps: done }, () =>
    done.length === 0 ? "nothing to do: no Heddle process runs here" : done.join("\n"),
  );
}

/** Asks the kernel for the attached containers, because the agent may be stopped or hung. @throws CLI_NOT_CONFIRMED */
async function confirmPurge(flags: ConfirmFlags): Promise<void> {
  const kernel = openKernel();
  const links = await kernel.links().finally(() => kernel.close());
  const attached = links.flatMap(({ name, alias }) => {
    const { containerId, ifname } = endpointOfAlias(alias);
    return name === hostInterfaceName(containerId, ifname) ? `${containerId} (interface ${name})` : [];
  });
  const text = listing("The purge disconnects these containers:", attached);
  await confirm(flags, { action: "purge this host", text, facts: attached, needsYes: attached.length > 0 });
}

/** A running agent has exclusive access to its journal, so the plan comes from the agent. */
async function agentsPlan(
  flags: DownFlags,
  running: readonly RunningProcess[],
): Promise<readonly string[] | undefined> {
  return running.some(({ role }) => role !== "server") ? connectAgent(flags.runDir).purgePlan() : undefined;
}

export async function stop({ role, pid }: RunningProcess): Promise<void> {
  // A suspended process would not handle the signal.
  if (isSuspended(pid)) process.kill(pid, "SIGCONT");
  process.kill(pid, "SIGTERM");
  for (let waitedMs = 0; waitedMs < stopTimeoutMs; waitedMs += pollMs) {
    if (!isRunning(pid)) return;
    await sleep(pollMs);
  }
  throw new FabricError(
    "DAEMON_STOP_FAILED",
    `stop heddle ${role}: process ${pid} did not exit within ${formatDuration(stopTimeoutMs)}; check its log, then stop it with kill -9 ${pid}`,
  );
}

/** A zombie counts as ended, although its parent has not reaped it yet. */
function isRunning(pid: number): boolean {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    return stat.charAt(stat.lastIndexOf(")") + 2) !== "Z";
  } catch {
    return false;
  }
}

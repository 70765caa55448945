/**
 * Prepares a node for an earlier release. The journal and the containers stay. No agent of this node may run meanwhile.
 * The steps are named here and not by a hook of each part, so that the command does not load the whole agent.
 */
import { existsSync, rmSync } from "node:fs";
import { systemClock } from "../base/clock/index.ts";
import { BirdProcess, blocksRollback } from "../bgp/index.ts";
import { capabilitiesOfVersion } from "../control/index.ts";
import { forgetForwardingMark, journalPath, type PurgeOptions } from "../daemon/index.ts";
import { openKernel } from "../kernel/index.ts";
import { type RollbackTarget, rollBackKernel } from "../overlay/index.ts";
import { purgeBgp } from "./bgp/agent/purge-bgp.ts";
import { turnOffFastPath } from "./fast-path/turn-off.ts";
import { removeRouter } from "./peers/agent/remove-router.ts";
import { wireguardFiles } from "./wireguard/purge-wireguard.ts";

/** Returns the steps, one line per step; without `isDryRun` it also takes them. @throws KERNEL_REFUSED */
export async function rollBack(
  { dataDir, runDir }: PurgeOptions,
  target: RollbackTarget,
  isDryRun: boolean,
): Promise<readonly string[]> {
  // A host with only a server has no kernel state.
  if (!existsSync(journalPath(dataDir))) return [];
  const offered = capabilitiesOfVersion(target);
  const ofBgp = offered.includes("bgp")
    ? await handOverBird(runDir, target, isDryRun)
    : await purgeBgp(runDir, isDryRun);
  const files = offered.includes("wireguard")
    ? []
    : wireguardFiles(dataDir).filter((path) => existsSync(path));
  const kernel = openKernel();
  try {
    const ofFastPath = await turnOffFastPath(kernel, dataDir, isDryRun);
    const ofPeers = offered.includes("peers") ? [] : await removeRouter(kernel, runDir, isDryRun);
    const ofKernel = await rollBackKernel(kernel, target, isDryRun);
    if (!isDryRun) for (const path of files) rmSync(path, { force: true });
    if (!isDryRun && target < "0.8.0") await forgetForwardingMark(dataDir, systemClock);
    return [...ofBgp, ...ofFastPath, ...ofPeers, ...ofKernel, ...files.map((path) => `rm ${path}`)];
  } finally {
    kernel.close();
  }
}

async function handOverBird(
  runDir: string,
  target: RollbackTarget,
  isDryRun: boolean,
): Promise<readonly string[]> {
  const bird = new BirdProcess(runDir, systemClock);
  // No earlier release renews or removes the deadline of the node lease.
  if (!isDryRun) for (const path of Object.values(bird.lease)) rmSync(path, { force: true });
  if (target !== "0.2.0" || !blocksRollback(bird.configuration())) return [];
  if (!isDryRun) await bird.kill();
  return ["end BIRD for a graceful restart; its peers keep the routes if the agent starts within 2 minutes"];
}

/**
 * Prepares a node for an earlier release. The journal and the containers stay. No agent of this node may run meanwhile.
 * The steps are named here and not by a hook of each part, so that the command does not load the whole agent.
 */
import { existsSync, rmSync } from "node:fs";
import { systemClock } from "../base/clock/index.ts";
import { BirdProcess, blocksRollback } from "../bgp/index.ts";
import { type NewerFeature, type RollbackTarget, releaseLacks } from "../control/index.ts";
import { forgetForwardingMark, journalPath, type PurgeOptions } from "../daemon/index.ts";
import { openKernel } from "../kernel/index.ts";
import { rollBackKernel } from "../overlay/index.ts";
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
  const lacks = (feature: NewerFeature) => releaseLacks(target, feature);
  const ofBgp = lacks("bgp")
    ? await purgeBgp(runDir, isDryRun)
    : await handOverBird(runDir, target, isDryRun);
  const files = lacks("wireguard") ? wireguardFiles(dataDir).filter((path) => existsSync(path)) : [];
  const kernel = openKernel();
  try {
    const ofFastPath = await turnOffFastPath(kernel, dataDir, isDryRun);
    const ofPeers = lacks("peers") ? await removeRouter(kernel, runDir, isDryRun) : [];
    const ofKernel = await rollBackKernel(kernel, { version: target, lacks }, isDryRun);
    if (!isDryRun) for (const path of files) rmSync(path, { force: true });
    if (!isDryRun && lacks("forward-chain")) await forgetForwardingMark(dataDir, systemClock);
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
  // Such a release neither renews nor removes the deadline of the node lease.
  if (!isDryRun && releaseLacks(target, "fence"))
    for (const path of Object.values(bird.lease)) rmSync(path, { force: true });
  if (target !== "0.2.0" || !blocksRollback(bird.configuration())) return [];
  if (!isDryRun) await bird.kill();
  return ["end BIRD for a graceful restart; its peers keep the routes if the agent starts within 2 minutes"];
}

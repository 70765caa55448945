/** Runs `heddle down --purge` with the agent's list of parts. daemon/agent/node/purge.ts has the order of the steps. */
import { existsSync } from "node:fs";
import { FabricError } from "../base/errors/index.ts";
import { journalPath, type PurgeOptions, type PurgeRun, purgeParts } from "../daemon/index.ts";
import { openKernel } from "../kernel/index.ts";

/** Returns the steps of `purge`, one line per step. `kernelSteps` are the steps reported by a running agent. */
export function planPurge(
  options: PurgeOptions,
  kernelSteps?: readonly string[],
): Promise<readonly string[]> {
  return purgeHost({ ...options, isDryRun: true, kernelSteps });
}

/** @throws DAEMON_PURGE_INCOMPLETE with the steps that failed; all others were done */
export function purge(options: PurgeOptions): Promise<readonly string[]> {
  return purgeHost({ ...options, isDryRun: false });
}

/**
 * Only the journal has the host's original settings, so a purge without it would remove the links and leave the settings.
 * @throws DAEMON_PURGE_INCOMPLETE if the kernel has an agent's state, and the data directory has no journal
 */
export async function assertJournalFound(options: PurgeOptions): Promise<void> {
  if (existsSync(journalPath(options.dataDir))) return;
  const steps = await purgeHost({ ...options, isDryRun: true }, ({ name }) => name === "overlay");
  if (steps.every((step) => step.startsWith("#"))) return;
  throw new FabricError(
    "DAEMON_PURGE_INCOMPLETE",
    `purge: nothing was changed, because ${options.dataDir} lacks the agent's journal with this host's original settings`,
    {
      fix: "name the agent's directory with --data-dir; if that is lost, add --force, and reboot to reset the settings",
    },
  );
}

async function purgeHost(
  run: PurgeRun,
  isChosen = (_: { readonly name: string }) => true,
): Promise<readonly string[]> {
  // Loaded here, so that no other command pays for the agent's modules.
  const { agentParts } = await import("./agent-parts.ts");
  const kernel = openKernel();
  try {
    return await purgeParts(agentParts.filter(isChosen), kernel, run);
  } finally {
    kernel.close();
  }
}

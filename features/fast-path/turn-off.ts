/** Removes the fast path of an earlier agent: for a start without the option and for a purge. */
import { existsSync, rmSync } from "node:fs";
import type { Kernel } from "../../kernel/index.ts";
import { hasTable } from "../../overlay/index.ts";
import { declared } from "./declared.ts";
import { formerSettings, formerSettingsPath } from "./former-settings.ts";
import { loadFastPathRemoval } from "./kernel/index.ts";

export async function wasFastPathOn(kernel: Kernel, dataDir: string): Promise<boolean> {
  if (existsSync(formerSettingsPath(dataDir))) return true;
  // A missing `nft` is for the reconciler to report.
  return hasTable(kernel, declared.tables.offers);
}

/** Returns the steps, one line per step; without `isDryRun` it also takes them. @throws KERNEL_REFUSED, KERNEL_NFT_REFUSED */
export async function turnOffFastPath(
  kernel: Kernel,
  dataDir: string,
  isDryRun: boolean,
): Promise<readonly string[]> {
  if (!(await wasFastPathOn(kernel, dataDir))) return [];
  const { removeFastPath } = await loadFastPathRemoval();
  const steps = await removeFastPath(kernel, formerSettings(dataDir, kernel).load(), isDryRun);
  const path = formerSettingsPath(dataDir);
  if (!existsSync(path)) return steps;
  if (!isDryRun) rmSync(path);
  return [...steps, `rm ${path}`];
}

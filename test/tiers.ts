/** Selects the tiers of a run. */
import { spawnSync } from "node:child_process";
import { type Tier, tiers } from "./planned-files.ts";
import { projectRoot } from "./rules/source-files.ts";

const shares = tiers.filter((tier) => tier.startsWith("share"));
/** `test/run.ts` tells the Vitest configuration by this variable which tiers to run. */
export const tiersVariable = "HEDDLE_TEST_TIERS";

/** Returns the tiers of this run of Vitest. */
export function selectedTiers(): readonly Tier[] {
  const names = process.env[tiersVariable]?.split(",");
  return tiers.filter((tier) => names?.includes(tier) ?? true);
}

/** Besides the names of tiers, it takes `share` for the share of the current commit, `shares` and `all`. */
export function tiersNamed(name: string): readonly Tier[] {
  if (name === "all") return tiers;
  if (name === "shares") return shares;
  if (name === "share") return [shareOf(commitCount())];
  const found = tiers.filter((tier) => tier === name);
  if (found.length > 0) return found;
  throw new Error(`read --tier: "${name}" is not a tier; use ${tiers.join(", ")}, share, shares or all`);
}

/** Consecutive commits take the shares in turn, and the same commit always gets the same one. */
export function shareOf(commits: number): Tier {
  return shares[commits % shares.length] as Tier;
}

function commitCount(): number {
  const git = (...args: readonly string[]) =>
    spawnSync("git", args, { cwd: projectRoot, encoding: "utf8" }).stdout?.trim();
  if (git("rev-parse", "--is-shallow-repository") !== "false")
    throw new Error(
      'choose the share of this commit: this folder lacks the history; clone the repository, or run "git fetch --unshallow"',
    );
  return Number(git("rev-list", "--count", "HEAD"));
}

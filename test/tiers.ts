/** Selects the tiers of a run. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { shares, type Tier, tiers } from "./plan.ts";
import { projectRoot } from "./rules/source-files.ts";

/** `test/run.ts` tells the Vitest configuration by this variable which tiers to run. */
export const tiersVariable = "HEDDLE_TEST_TIERS";

/** Returns the tiers of this run of Vitest. */
export function selectedTiers(): readonly Tier[] {
  const names = process.env[tiersVariable]?.split(",");
  return tiers.filter((tier) => names?.includes(tier) ?? true);
}

/** Besides the names of tiers, it takes `share` for the share that the next landing runs, `shares` and `all`. */
export function tiersNamed(name: string): readonly Tier[] {
  if (name === "all") return tiers;
  if (name === "shares") return shares;
  if (name === "share") return [landingShare()];
  const found = tiers.filter((tier) => tier === name);
  if (found.length > 0) return found;
  throw new Error(`read --tier: "${name}" is not a tier; use ${tiers.join(", ")}, share, shares or all`);
}

function landingShare(): Tier {
  const named = readFileSync(join(projectRoot, "test/landing-share"), "utf8").trim();
  const share = shares.find((each) => each === named);
  if (!share)
    throw new Error(`read test/landing-share: "${named}" is not a share; write one of ${shares.join(", ")}`);
  return share;
}

/**
 * `node packaging/relax-lock.ts`: removes the field `engines` from optional packages in package-lock.json that ask for a Node
 * later than 18. npm silently leaves out such a package if the host's Node is older, although the project's own Node would
 * load it. Vitest and oxlint would then lack their native modules.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../package.json" with { type: "json" };

interface Locked {
  readonly optional?: boolean;
  engines?: { readonly node?: string };
}

const file = join(import.meta.dirname, "../package-lock.json");
const lock: { readonly packages: Record<string, Locked> } = JSON.parse(readFileSync(file, "utf8"));
const firstMajor = (range = "") => Number(/\d+/.exec(range)?.[0] ?? 0);

export const demandingPackages = Object.entries(lock.packages).filter(
  ([, { optional, engines }]) => optional && firstMajor(engines?.node) > firstMajor(manifest.engines.node),
);

if (import.meta.main) {
  for (const [, locked] of demandingPackages) delete locked.engines;
  writeFileSync(file, `${JSON.stringify(lock, null, 2)}\n`);
}

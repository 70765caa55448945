/**
 * Earlier releases, built from the history of this repository with their own locked dependencies.
 *
 * A test of upgrades or of mixed fabrics uses `previous`. A test names a version only if it needs what that release lacks
 * or does differently. `test/prerequisites.ts` finds the calls of `earlierRelease`, so write the version as a literal.
 */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../rules/source-files.ts";
import { buildStep, type CacheEntry, cacheEntry } from "./cache.ts";

const commits = {
  "0.1.0": "67fe7eb7b81cf47bbe6025b6349fc26de81bb536",
  "0.2.0": "947fd897cec180eff94e2a70c260b21164b0b1b2",
  "0.3.0": "c4c2915447af33a6a778e37cb2ddcdb052c8ffa2",
  "0.4.0": "f90e4e2c666c9a3ea30ece511018bf52bfd10a94",
  "0.5.0": "d148c7c3310287b4464e0f35e0ff043fdc465bfc",
  "0.6.0": "ca12d54c27a883c2f72ff75587aa1471a694da6c",
  "0.7.0": "6701313313e1aa6cff7aa4868270a4c610dd162d",
  "0.8.0": "1d7ad2f306a871da99a180db6736ae0a925fdcf7",
  "0.9.0": "bb31ff5b97f750f95345f2f41bf0f654271c043a",
  "0.10.0": "08f680e36caa9a2f7b2b474d350d59cbf133ee0f",
} as const;

export interface EarlierRelease {
  readonly version: keyof typeof commits;
  readonly commit: string;
}

export const earlierReleases = Object.entries(commits).map(([version, commit]) => ({
  version,
  commit,
})) as readonly EarlierRelease[];

export function earlierRelease(version: EarlierRelease["version"]): EarlierRelease {
  return { version, commit: commits[version] };
}

/** The latest release before this checkout. */
export const previous = earlierRelease("0.10.0");

/** Returns the path of the release's `heddle` command. */
export function programOf(release: EarlierRelease): string {
  return join(builtRelease(release).path, "cli/heddle");
}

export function builtRelease({ version, commit }: EarlierRelease): CacheEntry {
  return cacheEntry(`release-${version}`, [import.meta.filename], async (folder) => {
    await buildStep(["git", "archive", "--output", join(folder, "source.tar"), commit], projectRoot).catch(
      (cause: unknown) => {
        throw new Error(
          `build release ${version}: this checkout lacks commit ${commit.slice(0, 7)}; clone the repository, or run "git fetch --unshallow"`,
          { cause },
        );
      },
    );
    await buildStep(["tar", "--extract", "--file", "source.tar"], folder);
    rmSync(join(folder, "source.tar"));
    await buildStep(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], folder);
    await buildStep([process.execPath, "cli/bundle/build.ts"], folder);
    // Each test file mounts its own folder for compiled code here.
    mkdirSync(join(folder, "node_modules/.cache"), { recursive: true });
  });
}

/** The previous release, built from the history of this repository with its own locked dependencies. */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { architectures } from "../../packaging/architecture.ts";
import { projectRoot } from "../rules/source-files.ts";
import { buildStep, type CacheEntry, cacheEntry } from "./cache.ts";

const ownDebianArchitecture = architectures.find(({ npm }) => npm === process.arch)?.debian;

export interface EarlierRelease {
  readonly version: string;
  readonly commit: string;
}

/** The latest release before this checkout. */
export const previous: EarlierRelease = {
  version: "0.10.0",
  commit: "08f680e36caa9a2f7b2b474d350d59cbf133ee0f",
};

/** Returns the path of the release's `heddle` command. */
export function programOf(release: EarlierRelease): string {
  return join(builtRelease(release).path, "cli/heddle");
}

/** Returns the path of the release's Debian package. */
export function packageOf(release: EarlierRelease): string {
  return join(builtRelease(release).path, `heddle_${release.version}_${ownDebianArchitecture}.deb`);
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
    const debian = ["--format=deb", `--arch=${ownDebianArchitecture}`, "--fast", "--output=."];
    await buildStep([process.execPath, "packaging/main.ts", ...debian], folder);
    // Each test file mounts its own folder for compiled code here.
    mkdirSync(join(folder, "node_modules/.cache"), { recursive: true });
  });
}

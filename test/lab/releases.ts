/**
 * Earlier releases, built from the history of this repository with their own locked dependencies. They are built once
 * per machine, online, before the sandbox starts.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../rules/source-files.ts";

export interface EarlierRelease {
  readonly version: string;
  readonly commit: string;
}

export const earlierReleases = {
  first: { version: "0.1.0", commit: "67fe7eb7b81cf47bbe6025b6349fc26de81bb536" },
  second: { version: "0.2.0", commit: "947fd897cec180eff94e2a70c260b21164b0b1b2" },
  third: { version: "0.3.0", commit: "c4c2915447af33a6a778e37cb2ddcdb052c8ffa2" },
  fourth: { version: "0.4.0", commit: "f90e4e2c666c9a3ea30ece511018bf52bfd10a94" },
  fifth: { version: "0.5.0", commit: "d148c7c3310287b4464e0f35e0ff043fdc465bfc" },
} as const satisfies Readonly<Record<string, EarlierRelease>>;

/** Returns the path of the release's `heddle` command. */
export function programOf(release: EarlierRelease): string {
  return join(directoryOf(release), "cli/heddle");
}

/** Takes up to half a minute per release the first time. */
export function buildEarlierReleases(): void {
  for (const release of Object.values(earlierReleases)) if (!existsSync(directoryOf(release))) build(release);
}

function directoryOf({ commit }: EarlierRelease): string {
  return `/var/cache/heddle-test/release-${commit.slice(0, 7)}`;
}

function build(release: EarlierRelease): void {
  const { version, commit } = release;
  if (spawnSync("git", ["cat-file", "-e", commit], { cwd: projectRoot }).status !== 0) {
    throw new Error(
      `build release ${version}: this checkout lacks commit ${commit.slice(0, 7)}; clone the repository, or run "git fetch --unshallow"`,
    );
  }
  const directory = directoryOf(release);
  const staging = `${directory}.${process.pid}`;
  process.stderr.write(`building release ${version} for the upgrade tests: ${directory}\n`);
  mkdirSync(staging, { recursive: true });
  try {
    run(projectRoot, "git", "archive", "--output", join(staging, "source.tar"), commit);
    run(staging, "tar", "--extract", "--file", "source.tar");
    install(staging);
    run(staging, process.execPath, "cli/bundle/build.ts");
    rmSync(join(staging, "source.tar"));
    renameSync(staging, directory);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** A release that locks the same packages as one that is built already gets hard links to its files. */
function install(directory: string): void {
  const locked = lockedPackages(directory);
  const same = Object.values(earlierReleases)
    .map(directoryOf)
    .find((other) => existsSync(other) && lockedPackages(other) === locked);
  if (same) run(directory, "cp", "--archive", "--link", join(same, "node_modules"), ".");
  else run(directory, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund");
  rmSync(join(directory, "node_modules/.cache"), { recursive: true, force: true });
}

/** Omits the entry of the project itself, which has its version. */
function lockedPackages(directory: string): string {
  const { packages } = JSON.parse(readFileSync(join(directory, "package-lock.json"), "utf8"));
  return JSON.stringify({ ...packages, "": undefined });
}

function run(cwd: string, program: string, ...args: readonly string[]): void {
  const { status, stderr, error } = spawnSync(program, args, { cwd, encoding: "utf8" });
  if (status !== 0)
    throw new Error(`run "${program} ${args.join(" ")}" in ${cwd}: ${error?.message ?? stderr}`);
}

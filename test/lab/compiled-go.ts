/**
 * Builds entries of the cache with Go. Compiling takes minutes, unless Go has cached an earlier run. If PATH has no Go that is
 * new enough, micromamba installs one from conda-forge for the time of the build.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { compareVersions } from "../../base/text/index.ts";
import { projectRoot } from "../rules/source-files.ts";
import { buildStep, type CacheEntry, cacheEntry } from "./cache.ts";

const goMin = /^go (\S+)$/m.exec(readFileSync(join(projectRoot, "packaging/etcd/go.mod"), "utf8"))?.[1] ?? "";

/** Returns an entry with the statically linked programs that `go install` makes of `args`. */
export function installedWithGo(name: string, args: readonly string[]): CacheEntry {
  const install = ["CGO_ENABLED=0", "go", "install", ...args];
  const build = (folder: string) => buildWithGo(folder, ["env", `GOBIN=${folder}`, ...install]);
  return cacheEntry(name, [], build, args.join(" "));
}

/** Runs the command `build`, with Go in its PATH. */
export async function buildWithGo(folder: string, build: readonly string[]): Promise<void> {
  if (hasGo()) return buildStep(build);
  const root = join(folder, "micromamba");
  const places = ["--root-prefix", root, "--prefix", join(root, "go")];
  const source = ["--override-channels", "--channel", "conda-forge"];
  await buildStep(["micromamba", "create", "--quiet", "--yes", ...places, ...source, `go-nocgo>=${goMin}`]);
  await buildStep(["env", `PATH=${join(root, "go/bin")}:${process.env["PATH"]}`, ...build]);
  rmSync(root, { recursive: true, force: true });
}

/** Returns the entry, unless it is missing and cannot be built. */
export function buildable(entry: CacheEntry): CacheEntry[] {
  const isAvailable = existsSync(entry.path) || hasGo() || !spawnSync("micromamba", ["--version"]).error;
  return isAvailable ? [entry] : [];
}

function hasGo(): boolean {
  const { stdout } = spawnSync("go", ["version"], { encoding: "utf8", cwd: "/" });
  const version = / go(\d+\.\d+\.\d+)/.exec(stdout ?? "")?.[1];
  return version !== undefined && compareVersions(version, goMin) >= 0;
}

/**
 * Programs that are compiled with Go: those of the package heddle-etcd, and containerd 2, which Debian 13 lacks. Compiling takes
 * minutes, unless Go has cached an earlier run. If PATH has no Go that is new enough, micromamba installs one from conda-forge
 * for the time of the build.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { compareVersions } from "../../base/text/index.ts";
import { architectures } from "../../packaging/architecture.ts";
import { etcdBuildCommand } from "../../packaging/etcd-package.ts";
import { projectRoot } from "../rules/source-files.ts";
import { buildStep, type CacheEntry, cacheEntry } from "./cache.ts";

const module = join(projectRoot, "packaging/etcd");
const sources = ["build", "go.sum", "3.5/go.sum"].map((file) => join(module, file));
const architecture = architectures.find(({ npm }) => npm === process.arch)?.debian ?? process.arch;
const goMin = /^go (\S+)$/m.exec(readFileSync(join(module, "go.mod"), "utf8"))?.[1] ?? "";

const containerd = "github.com/containerd/containerd/v2/cmd/containerd@v2.3.4";

export const compiledEtcd = cacheEntry("etcd", sources, (folder) =>
  buildWithGo(folder, ["sh", ...etcdBuildCommand(folder, architecture)]),
);

/** Has only the daemon, which works with the shim and the `ctr` of containerd 1. */
export const compiledContainerd = cacheEntry(
  "containerd",
  [],
  (folder) => buildWithGo(folder, ["env", `GOBIN=${folder}`, "CGO_ENABLED=0", "go", "install", containerd]),
  containerd,
);

async function buildWithGo(folder: string, build: readonly string[]): Promise<void> {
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

/**
 * Chooses the etcd program: that of the package `heddle-etcd`, or else the one in PATH. etcd upgrades its data by one
 * minor version at a time and never downgrades it, so a program that does not fit the cluster is passed over. The package
 * therefore also has etcd 3.5, which a cluster of 3.4 runs until all its members do.
 */

import { execFile } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { FabricError, type Fault, prefixed } from "../../../../base/errors/index.ts";
import { compareVersions } from "../../../../base/text/index.ts";

export const packagedEtcd = "/usr/lib/heddle/etcd";
/** The newest first. */
export const packagedPrograms: readonly string[] = [packagedEtcd, `${packagedEtcd}-3.5`];

export interface EtcdProgram {
  readonly path: string;
  /** For example `3.6.4`. */
  readonly version: string;
}

/**
 * etcd refuses a variable beside the same flag, and would use a proxy or systemd's socket, so it inherits nothing.
 * etcd 3.4 starts on other processors than x86-64 only with this variable.
 */
export const etcdEnvironment = process.arch === "arm64" ? { ETCD_UNSUPPORTED_ARCH: "arm64" } : {};

const versionWaitMs = 10_000;
/** Earlier releases of 3.5 can lose promotions and removals at the upgrade to 3.6 (etcd#19557, etcd#20793). */
const lastStepTo36 = "3.5.26";
const versions = new Map<string, { readonly stamp: string; readonly version: string }>();

/** Returns why a program cannot run in a cluster whose oldest member has the version `inUse`. */
export function versionProblem(version: string, inUse?: string): Fault | undefined {
  if (compareVersions(version, "3.4") < 0) return { summary: "is too old", fix: "install etcd 3.4 or later" };
  if (inUse === undefined) return undefined;
  const minor = minorOf(inUse);
  const step = minorOf(version) - minor;
  if (step < 0)
    return {
      summary: `is older than the cluster's ${inUse}`,
      fix: `install etcd 3.${minor} or 3.${minor + 1}`,
    };
  if (step > 1)
    return {
      summary: `cannot follow the cluster's ${inUse}`,
      fix: `run etcd 3.${minor + 1} on all servers first`,
    };
  if (step === 1 && minor === 5 && compareVersions(inUse, lastStepTo36) < 0)
    return {
      summary: `cannot follow the cluster's ${inUse}`,
      fix: `run etcd ${lastStepTo36} or a later 3.5 on all servers first`,
    };
  return undefined;
}

/** Returns the first of the programs that fits. It runs a program only if its file is new. @throws ETCD_PROGRAM_UNFIT */
export async function findEtcd(
  inUse?: string,
  paths: readonly string[] = usualPaths(),
): Promise<EtcdProgram> {
  let why: Fault | undefined;
  for (const path of paths) {
    const version = await versionAt(path);
    if (version === undefined) continue;
    const problem =
      version === ""
        ? { summary: "does not print a version", fix: "reinstall it" }
        : versionProblem(version, inUse);
    if (problem === undefined) return { path, version };
    why ??= prefixed(`${path}${version && ` (${version})`} `, problem);
  }
  why ??= { summary: "etcd is not installed", fix: installAdvice(osRelease()) };
  throw new FabricError("ETCD_PROGRAM_UNFIT", `find etcd: ${why.summary}`, { fix: why.fix });
}

/**
 * Returns how to install etcd on the system that this text of os-release(5) describes. heddle-etcd is in no repository, so the
 * command names its file. The etcd of Debian 12 and Ubuntu 24.04 has a known fault (version-advice.ts), and Red Hat
 * Enterprise Linux has none.
 */
export function installAdvice(osRelease: string): string {
  const field = (name: string) => new RegExp(`^${name}=["']?([^"'\\n]*)`, "m").exec(osRelease)?.[1];
  const id = field("ID");
  const family = `${id} ${field("ID_LIKE")}`;
  // Debian's testing has no number.
  const release = Number.parseFloat(field("VERSION_ID") ?? "Infinity");
  const run = (own: string, other: string | false) =>
    `run \`${own}\` with the package from Heddle's release${other ? `, or \`${other}\`` : ""}`;
  if (/debian|ubuntu/.test(family)) {
    const hasEtcd = (id === "debian" && release >= 13) || (id === "ubuntu" && release >= 25);
    return run("apt install ./heddle-etcd_*.deb", hasEtcd && "apt install etcd-server");
  }
  if (/fedora|rhel|centos/.test(family))
    return run("dnf install ./heddle-etcd-*.rpm", id === "fedora" && "dnf install etcd");
  return `copy the program of etcd 3.6 to ${packagedEtcd}`;
}

function osRelease(): string {
  try {
    return readFileSync("/etc/os-release", "utf8");
  } catch {
    return "";
  }
}

function usualPaths(): readonly string[] {
  const folders = (process.env["PATH"] ?? "").split(":").filter((folder) => folder.startsWith("/"));
  return [...packagedPrograms, ...folders.map((folder) => join(folder, "etcd"))];
}

function minorOf(version: string): number {
  return Number(version.split(".")[1]);
}

/** Returns undefined if there is no such file, and an empty text if it is no working etcd. */
async function versionAt(path: string): Promise<string | undefined> {
  let stamp: string;
  try {
    const file = statSync(path, { throwIfNoEntry: false });
    if (!file?.isFile()) return undefined;
    stamp = `${file.ino} ${file.ctimeMs}`;
  } catch {
    return undefined;
  }
  const known = versions.get(path);
  if (known?.stamp === stamp) return known.version;
  const options = { env: etcdEnvironment, timeout: versionWaitMs };
  const { stdout } = await promisify(execFile)(path, ["--version"], options).catch(() => ({ stdout: "" }));
  const version = /^etcd Version: (\d+\.\d+\.\d+)/m.exec(stdout)?.[1] ?? "";
  if (version !== "") versions.set(path, { stamp, version });
  return version;
}

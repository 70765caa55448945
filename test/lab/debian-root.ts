/**
 * Debian systems with systemd, for lab machines. Each is built once per machine, online; lab machines are
 * offline.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { text } from "node:stream/consumers";

export interface DebianRoot {
  /** The number at its end changes with the recipe. */
  readonly path: string;
  readonly packages: readonly string[];
  /** A shell command that runs in the finished system. */
  readonly lastStep: string;
}

/** Reduces apt's lists to the packages in its cache, which saves seconds in each call of apt. */
export const shortenLists = String.raw`
ls /var/cache/apt/archives | sed "s/_.*//; s/^/Package: /" >/tmp/names
for list in /var/lib/apt/lists/*_Packages; do
  awk -F "\n" "NR == FNR { keep[\$0]; next } \$1 in keep" /tmp/names RS= ORS="\n\n" $list >/tmp/list
  mv /tmp/list $list
done
rm /var/cache/apt/*.bin`;

/** A minimal Debian with Heddle's dependencies in the apt cache. */
export const minimalDebian: DebianRoot = {
  path: "/var/cache/heddle-test/debian-bookworm-3",
  packages: [],
  lastStep: `apt-get install -y --download-only --no-install-recommends nftables netbase
${shortenLists}`,
};

/** A host for containers. Docker, podman and etcd are installed, and their units are disabled. */
export const containerDebian: DebianRoot = {
  path: "/var/cache/heddle-test/debian-bookworm-containers-1",
  packages: ["nftables", "dbus", "docker.io", "podman", "crun", "etcd-server", "busybox-static"],
  lastStep:
    "rm -f /etc/systemd/system/*.wants/docker.* /etc/systemd/system/*.wants/containerd.* /etc/systemd/system/*.wants/podman* /etc/systemd/system/*.wants/etcd.*",
};

/** Takes a minute the first time. */
export async function prepareDebianRoot({ path, packages, lastStep }: DebianRoot): Promise<void> {
  if (existsSync(path)) return;
  const making = `${path}.${process.pid}`;
  mkdirSync(dirname(path), { recursive: true });
  process.stderr.write(`building a Debian for the package tests: ${path}\n`);
  const build = spawn(
    "mmdebstrap",
    [
      "--variant=apt",
      "--mode=root",
      "--skip=cleanup/apt,cleanup/reproducible",
      `--include=${["systemd", "systemd-sysv", ...packages].join(",")}`,
      `--customize-hook=chroot "$1" sh -ec '${lastStep}'`,
      "bookworm",
      making,
    ],
    { stdio: ["ignore", "ignore", "pipe"] },
  );
  const [stderr, [status]] = await Promise.all([text(build.stderr), once(build, "close")]);
  if (status !== 0) {
    rmSync(making, { recursive: true, force: true });
    throw new Error(`make an empty Debian: status ${status}\n${stderr}`);
  }
  renameSync(making, path);
}

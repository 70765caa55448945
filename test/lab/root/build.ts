/**
 * The packages of laboratory hosts with a root folder of their own: programs that must never be installed on the machine
 * itself, because they change its firewall, its name service or its links. They are installed by apt into an overlay of this
 * machine's root, and what that added is kept in the cache as `root.tar`.
 */
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { buildStep, type CacheEntry, cacheEntry } from "../cache.ts";

const packages: readonly string[] = [
  "dbus",
  "firewalld",
  "iptables",
  "network-manager",
  "nftables",
  "systemd",
  "systemd-resolved",
  "udev",
  "ufw",
  "unbound",
];

/** The archive lacks the dependencies that this machine has, so its name changes with every package of the machine. */
export function hostPackages(): CacheEntry {
  const installed = spawnSync("dpkg-query", ["--show"], { encoding: "utf8" }).stdout;
  return cacheEntry("host-packages", [import.meta.filename, "/etc/os-release"], build, installed);
}

async function build(folder: string): Promise<void> {
  const archives = join(folder, "archives");
  mkdirSync(join(archives, "partial"), { recursive: true });
  await buildStep(["apt-get", "update", "-qq"]);
  await buildStep(aptInstall(archives, "--download-only"));
  const namespaces = ["--mount", "--pid", "--net", "--fork", "--kill-child", "--propagation", "private"];
  await buildStep(["unshare", ...namespaces, "sh", "-ec", installScript, "sh", folder]);
  rmSync(archives, { recursive: true });
}

function aptInstall(archives: string, ...options: readonly string[]): string[] {
  const places = ["-o", "Debug::NoLocking=1", "-o", `Dir::Cache::archives=${archives}`];
  return ["apt-get", "install", "-y", "-qq", "--no-install-recommends", ...places, ...options, ...packages];
}

/**
 * In namespaces of its own and without a network: `$1` has the downloaded packages. The upper folder of the overlay is in
 * memory, as it must not be below its own lower one, `/`.
 */
const installScript = `
mount -t tmpfs tmpfs /mnt
mkdir /mnt/upper /mnt/work /mnt/root /mnt/archives
mount --bind "$1/archives" /mnt/archives
mount -t overlay -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work overlay /mnt/root
mount -t proc proc /mnt/root/proc
mount --rbind /dev /mnt/root/dev
for each in run tmp; do mount -t tmpfs tmpfs /mnt/root/$each; done
mkdir /mnt/root/tmp/archives
mount --bind /mnt/archives /mnt/root/tmp/archives
printf '#!/bin/sh\\nexit 101\\n' > /mnt/root/usr/sbin/policy-rc.d
chmod +x /mnt/root/usr/sbin/policy-rc.d
DEBIAN_FRONTEND=noninteractive chroot /mnt/root ${aptInstall("/tmp/archives", "--no-download").join(" ")} >&2
umount -R /mnt/root
tar -C /mnt/upper --xattrs --xattrs-include='*' -cf "$1/root.tar" ${["usr/share/doc", "usr/share/man", "usr/share/locale", "var/cache", "var/lib/dpkg", "var/lib/apt"].map((path) => `--exclude=./${path}`).join(" ")} .
`;

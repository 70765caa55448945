/** Debian systems with systemd, for lab machines. They are built online, and lab machines are offline. */
import { buildStep, type CacheEntry, cacheEntry } from "./cache.ts";

/** Reduces apt's lists to the packages in its cache, which saves seconds in each call of apt. */
const shortenLists = String.raw`
ls /var/cache/apt/archives | sed "s/_.*//; s/^/Package: /" >/tmp/names
for list in /var/lib/apt/lists/*_Packages; do
  awk -F "\n" "NR == FNR { keep[\$0]; next } \$1 in keep" /tmp/names RS= ORS="\n\n" $list >/tmp/list
  mv /tmp/list $list
done
rm /var/cache/apt/*.bin`;

/** A minimal Debian with Heddle's dependencies in the apt cache. */
export const minimalDebian = debian(
  "minimal",
  [],
  `apt-get install -y --download-only --no-install-recommends nftables netbase
${shortenLists}`,
);

/** A host for containers. Docker, podman and etcd are installed, and their units are disabled. */
export const containerDebian = debian(
  "containers",
  ["nftables", "dbus", "docker.io", "podman", "crun", "etcd-server", "busybox-static"],
  "rm -f /etc/systemd/system/*.wants/docker.* /etc/systemd/system/*.wants/containerd.* /etc/systemd/system/*.wants/podman* /etc/systemd/system/*.wants/etcd.*",
);

/**
 * The system on which the commands of the manual run: a server installation with Docker and sshd, whose units are disabled.
 * The packages that the pages install wait in apt's cache.
 */
export const manualDebian = debian(
  "manual",
  ["curl", "dbus", "docker.io", "iproute2", "openssh-server"],
  `apt-get install -y --download-only nftables bind9-dnsutils busybox docker-compose etcd-client etcd-server haproxy jq openssl
systemctl disable docker.service docker.socket containerd ssh
${shortenLists}`,
);

/** `lastStep` is a shell command that runs in the finished system. */
function debian(name: string, packages: readonly string[], lastStep: string): CacheEntry {
  return cacheEntry(`debian-${name}`, [import.meta.filename], (folder) =>
    buildStep([
      "mmdebstrap",
      "--variant=apt",
      "--mode=root",
      "--skip=cleanup/apt,cleanup/reproducible",
      `--include=${["systemd", "systemd-sysv", ...packages].join(",")}`,
      `--customize-hook=chroot "$1" sh -ec '${lastStep}'`,
      "bookworm",
      folder,
    ]),
  );
}

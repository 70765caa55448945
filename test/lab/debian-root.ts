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

/** A minimal Debian 12 with Heddle's dependencies in the apt cache. */
export const minimalDebian = debian(
  "minimal",
  "bookworm",
  [],
  `apt-get install -y --download-only --no-install-recommends libatomic1 nftables netbase
${shortenLists}`,
);

const docker = ["docker.io", "docker-cli"];
const podman = ["podman", "crun", "netavark", "aardvark-dns", "catatonit"];
const firewalls = ["nftables", "iptables", "ufw", "firewalld"];

/** A Debian 13 for containers. Docker, podman, etcd and the firewalls are installed, and their units are disabled. */
export const containerDebian = debian(
  "containers",
  "trixie",
  [...docker, ...podman, ...firewalls, "busybox-static", "dbus", "etcd-server", "iproute2", "libatomic1"],
  `systemctl disable docker.service docker.socket containerd etcd nftables ufw firewalld
rm -f /etc/systemd/system/*.wants/podman* /etc/systemd/system/*.wants/netavark*`,
);

/**
 * The system on which the commands of the manual run: a Debian 13 server with Docker and sshd, whose units are disabled.
 * The packages that the pages install wait in apt's cache.
 */
export const manualDebian = debian(
  "manual",
  "trixie",
  [...docker, "curl", "dbus", "iproute2", "openssh-server"],
  `apt-get install -y --download-only libatomic1 nftables bind9-dnsutils busybox docker-compose etcd-client etcd-server haproxy jq openssl
systemctl disable docker.service docker.socket containerd ssh
${shortenLists}`,
);

/** `lastStep` is a shell command that runs in the finished system. A system is rebuilt only if its own command changes. */
function debian(name: string, suite: string, packages: readonly string[], lastStep: string): CacheEntry {
  const command = [
    "mmdebstrap",
    "--variant=apt",
    "--mode=root",
    "--skip=cleanup/apt,cleanup/reproducible",
    "--dpkgopt=force-unsafe-io",
    `--include=${["systemd", "systemd-sysv", ...packages].join(",")}`,
    `--customize-hook=chroot "$1" sh -ec '${lastStep}'`,
    suite,
  ];
  return cacheEntry(`debian-${name}`, [], (folder) => buildStep([...command, folder]), command.join(" "));
}

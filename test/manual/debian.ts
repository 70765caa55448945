/** The Debian system on which the commands of the manual run. */
import type { DebianRoot } from "../lab/debian-root.ts";

/** The packages that pages install. They wait in apt's cache, because the machines are offline. */
const cached = "nftables bind9-dnsutils busybox docker-compose etcd-client etcd-server haproxy jq openssl";

/** Removes all other packages from apt's lists, which saves seconds in each call of apt. */
const shortenLists = String.raw`
ls /var/cache/apt/archives | sed "s/_.*//; s/^/Package: /" >/tmp/names
for list in /var/lib/apt/lists/*_Packages; do
  awk -F "\n" "NR == FNR { keep[\$0]; next } \$1 in keep" /tmp/names RS= ORS="\n\n" $list >/tmp/list
  mv /tmp/list $list
done
rm /var/cache/apt/*.bin`;

/** A server installation with Docker and sshd, whose units are disabled. */
export const manualDebian: DebianRoot = {
  path: "/var/cache/heddle-test/debian-bookworm-manual-2",
  packages: ["curl", "dbus", "docker.io", "iproute2", "openssh-server"],
  lastStep: `
    apt-get install -y --download-only ${cached}
    systemctl disable docker.service docker.socket containerd ssh
    ${shortenLists}`,
};

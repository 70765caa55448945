/** The Debian system on which the commands of the manual run. */
import { type DebianRoot, shortenLists } from "../lab/debian-root.ts";

/** The packages that pages install. They wait in apt's cache, because the machines are offline. */
const cached = "nftables bind9-dnsutils busybox docker-compose etcd-client etcd-server haproxy jq openssl";

/** A server installation with Docker and sshd, whose units are disabled. */
export const manualDebian: DebianRoot = {
  path: "/var/cache/heddle-test/debian-bookworm-manual-2",
  packages: ["curl", "dbus", "docker.io", "iproute2", "openssh-server"],
  lastStep: `
    apt-get install -y --download-only ${cached}
    systemctl disable docker.service docker.socket containerd ssh
    ${shortenLists}`,
};

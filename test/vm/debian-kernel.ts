/** A kernel of Debian for the virtual machine. Its package is unpacked into a cache, never installed. */
import { hash } from "node:crypto";
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { cacheFolder } from "../lab/cache.ts";
import { run, tryRun } from "../lab/command.ts";

export interface DebianKernel {
  readonly image: string;
  /** The content of /lib/modules. */
  readonly modules: string;
}

/** The first is Debian 12's later kernel. */
export const defaultKernels = ["linux-image-6.12-amd64", "linux-image-amd64"];

const unpackMaxMs = 600_000;
/** Those of networks, of NFS, of Docker's storage, and of the file system by which the machine reads the host's programs. */
const moduleFolders = [
  "net/9p",
  "fs/9p",
  "fs/netfs",
  "fs/fscache",
  "fs/overlayfs",
  "fs/nfs",
  "fs/lockd",
  "net/sunrpc",
  "net/dns_resolver",
  "drivers/virtio",
  "lib",
  "crypto",
  "arch/x86/crypto",
  "net/netfilter",
  "net/ipv4",
  "net/ipv6",
  "net/bridge",
  "net/802",
  "net/llc",
  "net/sched",
  "drivers/net/wireguard",
  "drivers/net/vxlan",
  "drivers/net/veth.ko",
  "drivers/net/dummy.ko",
  "drivers/net/bonding",
  "drivers/net/ipvlan/ipvlan.ko",
  "drivers/net/macvlan.ko",
  "net/tls",
  "net/xfrm",
];

/** Takes the first of the metapackages, such as `linux-image-amd64`, that apt knows. */
export function debianKernel(metapackages: readonly string[]): DebianKernel {
  const { stdout } = tryRun(["apt-cache", "depends", ...metapackages]);
  const [, name, release] = /Depends: (linux-image-(\S+))/.exec(stdout) ?? [];
  if (!name)
    throw new Error(
      `find a kernel: apt knows no metapackage ${metapackages.join(" or ")}; run apt-get update`,
    );
  // A copy that was unpacked for a shorter list would lack modules.
  const root = join(cacheFolder, `${name}-${hash("sha256", moduleFolders.join()).slice(0, 12)}`);
  if (!existsSync(root)) unpack(name, root);
  return { image: join(root, `boot/vmlinuz-${release}`), modules: join(root, "lib/modules") };
}

function unpack(name: string, root: string): void {
  const partial = `${root}.${process.pid}`;
  mkdirSync(partial, { recursive: true });
  const script = `cd "$1"
    apt-get download "$2"; dpkg-deb -x ./*.deb .; rm ./*.deb
    [ -d lib ] || ln -s usr/lib lib
    find lib/modules/ -name '*.ko*' | grep -Ev "/kernel/($3)" | xargs rm
    find lib/modules/ -name '*.ko.xz' | xargs -r xz -d
    busybox depmod -b . "$(ls lib/modules)"`;
  run(["sh", "-ec", script, "sh", partial, name, moduleFolders.join("|")], { timeoutMs: unpackMaxMs });
  renameSync(partial, root);
}

/**
 * A root folder of its own for one host of a lab: this machine's root, the packages of `build.ts` above it, and the host's
 * own changes in memory on top. /run is empty, /etc is private, the host has its own name and machine id. Shared with the
 * test are /tmp, the project and the names of network namespaces. Nothing that runs there can change the machine.
 *
 * Costs one `unshare` and a memory file system per host; the packages are unpacked once per test file.
 */
import { existsSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../rules/source-files.ts";
import { run } from "../command.ts";
import { hostPackages } from "./build.ts";

export interface HostRoot {
  /** Command prefix that runs a program in this root. */
  readonly enter: readonly string[];
  dispose(): void;
}

export interface HostRootSpec {
  readonly hostname: string;
  readonly netns: string;
}

let packages: string | undefined;

/**
 * A sleeping process holds the host's namespaces: a file cannot, as Linux 6.18 now and then refuses to bind a mount
 * namespace to one.
 */
export function openHostRoot({ hostname, netns }: HostRootSpec): HostRoot {
  packages ??= unpack();
  const unshare = ["nsenter", `--net=${netns}`, "unshare", "--mount", "--uts", "--propagation", "slave"];
  const holder = run([...unshare, "sh", "-ec", settle, "sh", packages, projectRoot, hostname]).trim();
  return {
    enter: ["nsenter", `--net=${netns}`, `--mount=/proc/${holder}/ns/mnt`, `--uts=/proc/${holder}/ns/uts`],
    dispose: () => void process.kill(Number(holder), "SIGKILL"),
  };
}

function unpack(): string {
  const archive = join(hostPackages().path, "root.tar");
  if (!existsSync(archive))
    throw new Error(`${archive} is missing; run the test through npm, which makes it`);
  const directory = mkdtempSync(join(tmpdir(), "heddle-packages-"));
  run(["mount", "-t", "tmpfs", "tmpfs", directory]);
  run(["tar", "-C", directory, "--xattrs", "--xattrs-include=*", "-xf", archive]);
  return directory;
}

/** `$1`: the packages, `$2`: the project, `$3`: the host's name. Prints the id of the process that holds it. */
const settle = `
mount -t tmpfs tmpfs /mnt
mkdir /mnt/upper /mnt/work /mnt/root
mount -t overlay -o "lowerdir=$1:/,upperdir=/mnt/upper,workdir=/mnt/work" overlay /mnt/root
cd /mnt/root
mount --rbind /proc proc
mount --rbind /dev dev
mount -t sysfs -o ro sysfs sys
mount -t tmpfs tmpfs run
mkdir -p run/netns run/lock run/dbus ".$2" mnt
mount --rbind /run/netns run/netns
mount --rbind /tmp tmp
mount --rbind "$2" ".$2"
hostname "$3"
echo "$3" > etc/hostname
tr -d - < /proc/sys/kernel/random/uuid > etc/machine-id
rm -f etc/resolv.conf
: > etc/resolv.conf
pivot_root . mnt
umount -l /mnt
sleep infinity < /dev/null > /dev/null 2>&1 &
echo $!
`;

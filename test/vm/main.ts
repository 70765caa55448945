/**
 * `npm run test:vm`: tests the kernel's WireGuard (guest.ts) on a machine whose own kernel may lack it. It boots Debian's
 * cloud kernel under QEMU, without KVM and without a network. The kernel package is unpacked, never installed. x86-64 only.
 */
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { installFor } from "../../packaging/setup/packages.ts";
import { run } from "../lab/command.ts";
import { projectRoot } from "../rules/source-files.ts";

const kernelRoot = "/var/cache/heddle-test/cloud-kernel-1";
const timeoutMs = 900_000;
const passed = "all tests passed";
const init = `#!/bin/busybox sh
export PATH=/bin
busybox mount -t proc proc /proc
busybox mount -t devtmpfs dev /dev
busybox ln -s /proc/self/fd/0 /dev/stdin
busybox ln -s /run /var/run
busybox ln -s /bin/busybox /sbin/modprobe
/bin/ip link set lo up
node /guest.mjs && echo ${passed}
busybox reboot -f
`;

/** Runs a script in a directory; the arguments are $1 and so on. */
function shell(directory: string, script: string, ...args: readonly string[]): string {
  return run(["sh", "-ec", `cd "$0"; ${script}`, directory, ...args], { timeoutMs });
}

/** Returns the release of the kernel. */
function unpackKernel(): string {
  if (!existsSync(kernelRoot)) {
    const partial = `${kernelRoot}.${process.pid}`;
    mkdirSync(partial, { recursive: true });
    const [, name = ""] =
      /Depends: (linux-image\S+)/.exec(run(["apt-cache", "depends", "linux-image-cloud-amd64"])) ?? [];
    shell(
      partial,
      'apt-get download "$1"; dpkg-deb -x ./*.deb .; rm ./*.deb; [ -d lib ] || ln -s usr/lib lib',
      name,
    );
    shell(partial, 'busybox depmod -b . "$(ls lib/modules)"');
    renameSync(partial, kernelRoot);
  }
  return readdirSync(join(kernelRoot, "lib/modules"))[0] ?? "";
}

function fillRoot(root: string): void {
  const copy = (from: string, to = from) => cpSync(realpathSync(from), join(root, to), { recursive: true });
  for (const folder of ["proc", "dev", "run", "tmp", "var", "sbin"])
    mkdirSync(join(root, folder), { recursive: true });
  for (const name of ["node", "busybox", "wg", "ip", "ss", "nft"]) {
    const path = name === "node" ? process.execPath : shell(root, 'command -v "$1"', name).trim();
    copy(path, `bin/${name}`);
    for (const [library] of shell(root, 'ldd "$1" || true', path).matchAll(/\/\S+/g)) copy(library);
  }
  copy("/etc/protocols");
  copy(join(kernelRoot, "lib/modules"), "lib/modules");
  for (const name of ["koffi", "@koromix/koffi-linux-x64"])
    copy(join(projectRoot, "node_modules", name), `node_modules/${name}`);
  buildSync({
    entryPoints: [join(import.meta.dirname, "guest.ts")],
    outfile: join(root, "guest.mjs"),
    bundle: true,
    platform: "node",
    format: "esm",
    external: ["koffi"],
  });
  writeFileSync(join(root, "init"), init, { mode: 0o755 });
}

installFor("vm");
const kernel = join(kernelRoot, `boot/vmlinuz-${unpackKernel()}`);
const directory = mkdtempSync(join(tmpdir(), "heddle-vm-"));
try {
  fillRoot(join(directory, "root"));
  shell(directory, "cd root; find . | busybox cpio -o -H newc > ../initrd");
  const machine = "-accel tcg -cpu max -m 1500 -nic none -display none -serial stdio -no-reboot".split(" ");
  const boot = [
    "-kernel",
    kernel,
    "-initrd",
    join(directory, "initrd"),
    "-append",
    "console=ttyS0 quiet panic=-1 no_timer_check",
  ];
  const { stdout } = spawnSync("qemu-system-x86_64", [...machine, ...boot], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
    timeout: timeoutMs,
  });
  process.stdout.write(stdout);
  process.exitCode = stdout.includes(passed) ? 0 : 1;
} finally {
  rmSync(directory, { recursive: true, force: true });
}

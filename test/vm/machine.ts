/**
 * A virtual machine under QEMU, without KVM and without a network. It reads the host's programs and the project through
 * 9p, and writes only to its own memory. x86-64 only.
 *
 * Its one processor counts an instruction as a nanosecond. So its timeouts do not depend on the load of the host, and a
 * time that it measures is a number of instructions.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { build, type Plugin } from "esbuild";
import { shellWord } from "../../base/text/index.ts";
import { run } from "../lab/command.ts";
import { projectRoot } from "../rules/source-files.ts";
import type { DebianKernel } from "./debian-kernel.ts";

const runMaxMs = 60 * 60_000;
const passed = "all programs passed";
const alwaysShared = ["/usr", "/etc", projectRoot, dirname(process.execPath)];
const hardware =
  "-accel tcg -icount shift=0 -cpu max -m 2500 -nic none -display none -serial stdio -no-reboot";

export interface Extras {
  /** Further folders of the host that the machine can read. */
  readonly folders?: readonly string[];
  /** Every program gets it. */
  readonly argument?: string;
  readonly timeoutMs?: number;
  /** Gets each line of the output at once. */
  readonly onLine?: (line: string) => void;
}

/** Runs the programs of this folder in turn and prints their output. Returns false if one of them fails. */
export async function runInMachine(
  kernel: DebianKernel,
  programs: readonly string[],
  { folders = [], argument, timeoutMs = runMaxMs, onLine }: Extras = {},
): Promise<boolean> {
  const shared = [...alwaysShared, ...folders];
  const directory = mkdtempSync(join(tmpdir(), "heddle-vm-"));
  try {
    await fillRoot(join(directory, "root"), kernel, programs, shared);
    writeFileSync(join(directory, "root/init"), initScript(programs, shared, argument), { mode: 0o755 });
    run(["sh", "-ec", 'cd "$0/root"; find . | busybox cpio -o -H newc > ../initrd', directory]);
    const args = [
      ...hardware.split(" "),
      ...shared.flatMap((path, index) => [
        "-virtfs",
        `local,path=${path},mount_tag=share${index},security_model=none,readonly=on,multidevs=remap`,
      ]),
      "-kernel",
      kernel.image,
      "-initrd",
      join(directory, "initrd"),
      "-append",
      "console=ttyS0 quiet panic=-1 no_timer_check",
    ];
    const qemu = spawn("qemu-system-x86_64", args, {
      stdio: ["ignore", "pipe", "inherit"],
      timeout: timeoutMs,
    });
    let output = "";
    qemu.stdout.on("data", (data) => (output += data)).pipe(process.stdout);
    if (onLine) createInterface(qemu.stdout).on("line", onLine);
    await once(qemu, "close");
    return output.includes(passed);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

async function fillRoot(
  root: string,
  kernel: DebianKernel,
  programs: readonly string[],
  shared: readonly string[],
): Promise<void> {
  for (const folder of ["proc", "sys", "dev", "run", "tmp", "var", "lib", ...shared])
    mkdirSync(join(root, folder), { recursive: true });
  for (const folder of ["bin", "sbin", "lib64", "lib/x86_64-linux-gnu"])
    symlinkSync(`/usr/${folder}`, join(root, folder));
  symlinkSync("/run", join(root, "var/run"));
  symlinkSync(join(projectRoot, "node_modules"), join(root, "node_modules"));
  cpSync(run(["sh", "-c", "command -v busybox"]).trim(), join(root, "busybox"));
  symlinkSync("busybox", join(root, "modprobe"));
  cpSync(kernel.modules, join(root, "lib/modules"), { recursive: true });
  // Stripping the types of each file would cost the machine more than the tests.
  await build({
    entryPoints: programs.map((name) => join(import.meta.dirname, `${name}.ts`)),
    outdir: root,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    platform: "node",
    format: "esm",
    packages: "external",
    plugins: [keepLocations],
  });
}

/** The machine is a sandbox, as test/world.ts means it. */
function initScript(programs: readonly string[], shared: readonly string[], argument?: string): string {
  const word = argument === undefined ? "" : shellWord(argument);
  const options = "trans=virtio,version=9p2000.L,ro,cache=loose,msize=512000";
  return `#!/busybox sh
/busybox mount -t proc proc /proc
/busybox mount -t sysfs sysfs /sys
/busybox mount -t devtmpfs dev /dev
/busybox ln -s /proc/self/fd /dev/fd
/busybox ln -s /proc/self/fd/0 /dev/stdin
echo /modprobe > /proc/sys/kernel/modprobe
for module in virtio_pci 9pnet_virtio 9p; do /modprobe $module; done
${shared.map((path, index) => `/busybox mount -t 9p -o ${options} share${index} '${path}'`).join("\n")}
export PATH='${dirname(process.execPath)}':/usr/sbin:/usr/bin HEDDLE_TEST_WORLD=1
/usr/bin/ip link set lo up
${programs.map((name) => `node /${name}.mjs ${word}`).join(" && ")} && echo ${passed}
/busybox reboot -f
`;
}

/** Lets each module of a bundle find the files beside its source. */
const keepLocations: Plugin = {
  name: "keep-locations",
  setup(bundler) {
    bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const meta = { dirname: dirname(path), filename: path, url: `file://${path}`, main: false };
      const contents = readFileSync(path, "utf8").replaceAll(
        /\bimport\.meta\.(dirname|filename|url|main)\b/g,
        (_all, key: keyof typeof meta) => JSON.stringify(meta[key]),
      );
      return { contents, loader: "ts" };
    });
  },
};

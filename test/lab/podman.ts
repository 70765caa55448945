/**
 * podman 4 with its CNI backend on a host of a lab: storage, settings and locks of its own, so that nothing
 * of the machine's podman is touched. Control groups are left out, as the sandbox has none.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { busyboxRoot } from "./busybox-root.ts";
import { type Finished, run, tryRun } from "./command.ts";
import type { Host } from "./host.ts";

const image = "busybox";
const settingsDirectory = "/etc/containers";
const timeoutMs = 120_000;
const referencePlugins = "/usr/lib/cni";

export class Podman {
  readonly #host: Host;
  readonly #directory: string;

  /** `network` is the default network for containers. */
  constructor(host: Host, network: string) {
    this.#host = host;
    this.#directory = join(host.dataDir, "podman");
    mkdirSync(this.#directory, { recursive: true });
    mountControlGroups();
    linkPlugins(host.binDir);
    writeFileSync(
      join(this.#directory, "containers.conf"),
      `[network]
network_backend = "cni"
cni_plugin_dirs = ["${host.binDir}"]
network_config_dir = "${host.confDir}"
default_network = "${network}"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
lock_type = "file"
runtime = "crun"
tmp_dir = "${join(this.#directory, "tmp")}"
`,
    );
    const at = (name: string) => join(this.#directory, name);
    writeFileSync(
      at("storage.conf"),
      `[storage]\ndriver = "vfs"\ngraphroot = "${at("store")}"\nrunroot = "${at("runroot")}"\n`,
    );
    // The agent asks podman for labels, so these are the default settings. Each test file has its own mounts.
    cpSync(settingsDirectory, at("etc"), { recursive: true });
    for (const name of ["containers.conf", "storage.conf"]) renameSync(at(name), join(at("etc"), name));
    run(["mount", "--bind", at("etc"), settingsDirectory]);
    this.podman("import", busyboxRoot(this.#directory), image);
  }

  podman(...args: readonly string[]): string {
    const { status, stdout, stderr } = this.tryPodman(...args);
    if (status !== 0) throw new Error(`podman ${args.join(" ")}: status ${status}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  tryPodman(...args: readonly string[]): Finished {
    return this.#host.tryRun(["podman", ...args], {
      timeoutMs,
      env: { CONTAINERS_CONF: join(settingsDirectory, "containers.conf") },
    });
  }

  /** Starts a container that answers HTTP on port 80. */
  serve(name: string, ...options: readonly string[]): void {
    this.podman(
      "run",
      "-d",
      "--cgroups=disabled",
      "--name",
      name,
      ...options,
      image,
      "httpd",
      "-f",
      "-p",
      "80",
    );
  }

  /** Runs a command in a running container and returns what it printed. */
  exec(name: string, ...command: readonly string[]): string {
    return this.podman("exec", name, ...command);
  }

  /** Every address of a container's interface. */
  addressesOf(name: string, ifname: string): readonly string[] {
    const text = this.exec(name, "ip", "-o", "addr", "show", "dev", ifname, "scope", "global");
    return [...text.matchAll(/inet6? ([^/ ]+)/g)].map((match) => match[1] ?? "");
  }

  /** Stops all containers and removes their files. */
  dispose(): void {
    this.tryPodman("rm", "-f", "-t", "0", "-a");
    this.tryPodman("pod", "rm", "-f", "-a");
    tryRun(["umount", "-l", settingsDirectory]);
    const mounts = run(["cat", "/proc/self/mounts"]).split("\n");
    for (const line of mounts.toReversed()) {
      const [, path = ""] = line.split(" ");
      if (path.startsWith(this.#directory)) tryRun(["umount", "-l", path]);
    }
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** The sandbox has its own /sys without cgroups, but the runtimes check for them. */
export function mountControlGroups(): void {
  if (run(["stat", "-f", "-c", "%T", "/sys/fs/cgroup"]).trim() === "sysfs")
    run(["mount", "-t", "cgroup2", "cgroup2", "/sys/fs/cgroup"]);
}

/** Puts the reference plugins beside Heddle's, as a package of a runtime does. */
export function linkPlugins(binDir: string): void {
  for (const name of readdirSync(referencePlugins))
    if (!existsSync(join(binDir, name))) symlinkSync(join(referencePlugins, name), join(binDir, name));
}

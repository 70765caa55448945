/**
 * The Debian machines with systemd on which the commands of the manual run, as root. Each has Heddle's packages in its home
 * folder, and has not installed them.
 */
import { copyFileSync, mkdtempSync } from "node:fs";
import { basename, join } from "node:path";
import { inject } from "vitest";
import { buildEtcdDebian } from "../../packaging/etcd-package.ts";
import type { CacheEntry } from "../lab/cache.ts";
import { waitFor } from "../lab/command.ts";
import { debianPackage } from "../lab/debian-package.ts";
import { manualDebian } from "../lab/debian-root.ts";
import type { Host } from "../lab/host.ts";
import type { Lab } from "../lab/lab.ts";
import { etcdPackage } from "../lab/packaged-etcd.ts";
import { PackagedHost } from "../lab/packaged-hosts.ts";
import { pasted, type Step, showsOutput } from "./page.ts";

/** Starts Docker, with a stand-in for the image `busybox` of Docker Hub. */
export const startDocker = `
mkdir -p /srv/image/bin /srv/image/tmp
dpkg-deb --extract /var/cache/apt/archives/busybox_*.deb /srv/busybox
cp /srv/busybox/usr/bin/busybox /srv/image/bin
cp --parents $(ldd /srv/image/bin/busybox | grep -o '/[^ ]*') /srv/image
chroot /srv/image /bin/busybox --install -s /bin
systemctl enable --now docker
tar -C /srv/image -c . | docker import - busybox`;

/** Each command has a shell of its own, which continues with the exported variables, folder and umask of the previous one. */
const shell = `
exec 2>&1
export HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive
cd
[ ! -e /run/shell-state ] || . /run/shell-state
trap '{ export -p; umask -p; echo "cd $PWD"; } >/run/shell-state' EXIT
set -eo pipefail
eval "$0"`;

/** `heddle token create` puts the secret into its advice only on a terminal. */
const onTerminal = 'script --quiet --return --command "$0" /dev/null';

const commandMaxMs = 200_000;

let etcdFile: string | undefined;

export class ManualMachines<L extends Lab = Lab> {
  readonly lab: L;
  readonly #machines = new Map<string, PackagedHost>();
  readonly #off = new Set<PackagedHost>();
  readonly #outputs: string[] = [];

  constructor(lab: L) {
    this.lab = lab;
  }

  /**
   * Returns a running machine on a host of the lab.
   * @param docker the engine that it has instead of Debian's
   */
  async add(host: Host, docker?: CacheEntry): Promise<PackagedHost> {
    const machine = new PackagedHost(host, manualDebian);
    this.#machines.set(host.name, machine);
    // The machine's files are on an overlay already, and it has no name server.
    machine.write("etc/docker/daemon.json", JSON.stringify({ "storage-driver": "vfs" }));
    if (docker) machine.installDocker(docker);
    machine.write("etc/resolv.conf", `nameserver ${host.address.replace(/\d+$/, "1")}\n`);
    const [, file] = await Promise.all([machine.boot(), debianPackage()]);
    etcdFile ??= etcdPackage(buildEtcdDebian, mkdtempSync(join(inject("runFolder"), "etcd-")));
    for (const each of [file, etcdFile]) copyFileSync(each, join(machine.root, "root", basename(each)));
    return machine;
  }

  get(name: string): PackagedHost {
    const machine = this.#machines.get(name);
    if (!machine) throw new Error(`there is no machine ${name}`);
    return machine;
  }

  /**
   * Switches the step's machine on if necessary, and returns the output of the command.
   * @throws if the result differs from the page
   */
  async perform(step: Step): Promise<string> {
    const machine = this.get(step.host);
    await this.powerOn(machine);
    if (step.command === "systemctl poweroff") {
      // The other hosts get no farewell, as in a real loss.
      this.lab.cable(machine.host, false);
      await machine.cutPower();
      this.#off.add(machine);
      return "";
    }
    const output = await perform(machine, { ...step, command: pasted(step.command, this.#outputs) });
    this.#outputs.push(output);
    return output;
  }

  async shutDown(machine: PackagedHost): Promise<void> {
    this.#off.add(machine);
    await machine.shutDown();
  }

  /** Does nothing if the machine runs. */
  async powerOn(machine: PackagedHost): Promise<void> {
    if (!this.#off.delete(machine)) return;
    this.lab.resetNetwork(machine.host);
    await machine.boot();
  }

  printJournals(): void {
    for (const [name, machine] of this.#machines) {
      if (this.#off.has(machine)) continue;
      const { stdout } = machine.tryRun(["journalctl", "--unit=heddle*", "--lines=40", "--no-pager"]);
      process.stderr.write(`The journal of ${name}:\n${stdout}\n`);
    }
  }

  async dispose(): Promise<void> {
    for (const machine of this.#machines.values()) await machine.dispose();
    await this.lab.dispose();
  }
}

/** Returns the output. */
async function perform(machine: PackagedHost, step: Step): Promise<string> {
  const script = /^heddle token create[^|>]*$/.test(step.command) ? onTerminal : shell;
  const attempt = () => {
    const { status, stdout } = machine.tryRun(["bash", "-c", script, step.command], {
      timeoutMs: commandMaxMs,
    });
    const isShown = step.output.length === 0 || showsOutput(step.output, stdout);
    if (isShown && (status !== 0) === step.fails) return { stdout: stdout.replaceAll("\r", "") };
    const shown = step.output.join("\n");
    throw new Error(`${step.host}: ${step.command}\nstatus ${status}:\n${stdout}the page shows:\n${shown}`);
  };
  return (step.repeats ? await waitFor("the output of the page", attempt, commandMaxMs) : attempt()).stdout;
}

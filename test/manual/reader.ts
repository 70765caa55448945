/**
 * Follows a page of the manual word for word, as root on new Debian machines with systemd. A machine has what the pages
 * ask of their reader: Heddle's packages in the home folder, SSH access to the other machines, and Docker if required.
 * The lab's router stands in for the Internet of a page that names `api.example.org`.
 */
import { copyFileSync, mkdtempSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { inject } from "vitest";
import { buildEtcdDebian } from "../../packaging/etcd-package.ts";
import type { CacheEntry } from "../lab/cache.ts";
import { waitFor } from "../lab/command.ts";
import { debianPackage } from "../lab/debian-package.ts";
import { manualDebian } from "../lab/debian-root.ts";
import { DistantLab } from "../lab/distant-lab.ts";
import { Lab } from "../lab/lab.ts";
import { OutsideNames } from "../lab/outside-names.ts";
import { etcdPackage } from "../lab/packaged-etcd.ts";
import { PackagedHost } from "../lab/packaged-hosts.ts";
import { projectRoot } from "../rules/source-files.ts";
import { pasted, type Step, showsOutput, stepsOf } from "./page.ts";

/** Stands in for the image `busybox` of Docker Hub. */
const startDocker = `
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

/**
 * Runs between two pages or sections, for what a page cannot show. `machine` returns a machine by its name, and `reboot`
 * shuts a machine down and boots it again.
 */
export type Interlude = (
  machine: (name: string) => PackagedHost,
  reboot: (machine: PackagedHost) => Promise<void>,
) => Promise<void>;

/** A page with interludes, each of which runs before the section of its title. */
export interface InterruptedPage {
  readonly path: string;
  readonly before?: Readonly<Record<string, Interlude>>;
  /** Returns the text to follow, if the page is tried in other circumstances than its own. */
  readonly adapt?: (text: string) => string;
}

/** `heddle token create` puts the secret into its advice only on a terminal. */
const onTerminal = 'script --quiet --return --command "$0" /dev/null';

const commandMaxMs = 200_000;

export class Reader {
  readonly #sites: Readonly<Record<string, number>> | undefined;
  readonly #docker: Readonly<Record<string, CacheEntry>>;
  #etcdPackage: string | undefined;

  /**
   * @param sites the site of each machine in a `DistantLab`. Without it, the hosts have 10.77.1.10, 10.77.1.11 and so on.
   * @param docker the engines that machines have instead of Debian's, by their names
   */
  constructor(sites?: Readonly<Record<string, number>>, docker: Readonly<Record<string, CacheEntry>> = {}) {
    this.#docker = docker;
    this.#sites = sites;
  }

  /**
   * Each further page continues on the same machines.
   * @throws at the first step that differs from its page
   */
  async follow(
    paths: string | readonly (string | InterruptedPage | Interlude)[],
    setup: (machine: PackagedHost) => void = () => {},
  ): Promise<void> {
    const course = [paths].flat().flatMap(courseOf);
    const steps = course.filter((step) => typeof step !== "function");
    const lab = this.#sites ? new DistantLab() : new Lab();
    const machines = new Map<string, PackagedHost>();
    const off = new Set<PackagedHost>();
    const outputs: string[] = [];
    const reboot = async (machine: PackagedHost) => {
      off.add(machine);
      await machine.shutDown();
      lab.resetNetwork(machine.host);
      await machine.boot();
      off.delete(machine);
    };
    try {
      for (const name of new Set(steps.map(({ host }) => host).toSorted()))
        machines.set(name, new PackagedHost(lab.addHost(name, this.#sites?.[name] ?? 1), manualDebian));
      if (steps.some(({ command }) => command.includes("api.example.org"))) await OutsideNames.start(lab);
      await Promise.all([...machines.values()].map((machine) => this.#prepare(machine)));
      allowSsh([...machines.values()]);
      for (const machine of machines.values()) {
        const own = steps.filter(({ host }) => host === machine.host.name);
        if (own.some(({ command }) => /^docker[ -]/.test(command))) machine.sh(startDocker);
        setup(machine);
      }
      for (const step of course) {
        if (typeof step === "function") {
          await step((name) => machines.get(name) as PackagedHost, reboot);
          continue;
        }
        const machine = machines.get(step.host) as PackagedHost;
        if (off.delete(machine)) {
          lab.resetNetwork(machine.host);
          await machine.boot();
        }
        if (step.command === "systemctl poweroff") {
          // The other hosts get no farewell, as in a real loss.
          lab.cable(machine.host, false);
          await machine.cutPower();
          off.add(machine);
        } else outputs.push(await perform(machine, { ...step, command: pasted(step.command, outputs) }));
      }
    } catch (error) {
      for (const [name, machine] of machines) if (!off.has(machine)) printJournal(name, machine);
      throw error;
    } finally {
      for (const machine of machines.values()) await machine.dispose();
      await lab.dispose();
    }
  }

  async #prepare(machine: PackagedHost): Promise<void> {
    // The machine's files are on an overlay already, and it has no name server.
    machine.write("etc/docker/daemon.json", JSON.stringify({ "storage-driver": "vfs" }));
    const docker = this.#docker[machine.host.name];
    if (docker) machine.installDocker(docker);
    machine.write("etc/resolv.conf", `nameserver ${machine.host.address.replace(/\d+$/, "1")}\n`);
    const [, file] = await Promise.all([machine.boot(), debianPackage()]);
    this.#etcdPackage ??= etcdPackage(buildEtcdDebian, mkdtempSync(join(inject("runFolder"), "etcd-")));
    for (const each of [file, this.#etcdPackage])
      copyFileSync(each, join(machine.root, "root", basename(each)));
  }
}

function printJournal(name: string, machine: PackagedHost): void {
  const { stdout } = machine.tryRun(["journalctl", "--unit=heddle*", "--lines=40", "--no-pager"]);
  process.stderr.write(`The journal of ${name}:\n${stdout}\n`);
}

function courseOf(page: string | InterruptedPage | Interlude): readonly (Step | Interlude)[] {
  if (typeof page === "function") return [page];
  if (typeof page === "string") return courseOf({ path: page });
  const written = readFileSync(join(projectRoot, "docs", page.path), "utf8");
  const text = page.adapt?.(written) ?? written;
  const course: (Step | Interlude)[] = [...stepsOf(text)];
  if (course.length === 0) throw new Error(`${page.path} has no commands`);
  const places = Object.entries(page.before ?? {}).map(([title, interlude]) => {
    const start = text.indexOf(`# ${title}\n`);
    if (start === -1) throw new Error(`${page.path} has no section ${title}`);
    return { index: stepsOf(text.slice(0, start)).length, interlude };
  });
  for (const { index, interlude } of places.toSorted((a, b) => b.index - a.index))
    course.splice(index, 0, interlude);
  return course;
}

function allowSsh(machines: readonly PackagedHost[]): void {
  const [first] = machines;
  if (!first || machines.length === 1) return;
  const key = first.sh("ssh-keygen -q -t ed25519 -N '' -f /run/key; cat /run/key");
  const publicKey = first.sh("cat /run/key.pub");
  for (const machine of machines) {
    machine.write("root/.ssh/id_ed25519", `${key}\n`);
    machine.write("root/.ssh/authorized_keys", `${publicKey}\n`);
    machine.write("root/.ssh/config", "StrictHostKeyChecking accept-new\n");
    machine.sh("chmod -R go= /root/.ssh; systemctl start ssh");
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

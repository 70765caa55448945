/**
 * A full Debian system on a lab host: systemd as PID 1, in the host's network namespace, on a disposable copy
 * of the base system. It sees no outside processes and can change only the kernel's network settings.
 */
import { randomBytes } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { CacheEntry } from "./cache.ts";
import { type Background, type Finished, type RunOptions, run, tryRun, waitFor } from "./command.ts";
import { findLeak, unlessGone } from "./health/descriptors.ts";
import { faultsInJournal, journalQuery, units } from "./health/journal.ts";
import { Health, witnessPath } from "./health/process-health.ts";
import type { Host } from "./host.ts";

/** systemd units that would change settings of the real machine. */
const masked = ["systemd-sysctl.service", "systemd-binfmt.service", "proc-sys-fs-binfmt_misc.automount"];

/** The settings of a stock machine after its boot. A new namespace would inherit those of the real machine. */
const stockSettings = [
  "net.ipv4.ip_forward=0",
  "net.ipv6.conf.all.forwarding=0",
  "net.ipv4.conf.all.rp_filter=2",
  "net.ipv4.conf.default.rp_filter=2",
];

const witnessCopy = "/usr/local/lib/module-witness.cjs";
/** With this folder, the journal outlasts a boot. */
const journalFolder = "/var/log/journal";

/** Generous: Docker alone takes more than a minute to start while a plugin is missing. */
const bootMs = 240_000;

/** Runs in namespaces of its own, with the root folder and the folder of the control groups as arguments. */
const boot = `
root=$1 groups=$2
echo $$ >$groups/cgroup.procs
exec unshare --cgroup --pid --fork --kill-child --mount --uts --ipc sh -ec '
  root=$1
  mount -t proc proc $root/proc
  mount --bind $root/proc/sys $root/proc/sys
  mount --bind $root/proc/sys/net $root/proc/sys/net
  mount -o remount,bind,ro $root/proc/sys
  mount -t sysfs -o ro sysfs $root/sys
  mount -t cgroup2 none $root/sys/fs/cgroup
  mount -t tmpfs -o mode=755 tmpfs $root/dev
  mkdir $root/dev/net
  ln -s pts/ptmx $root/dev/ptmx
  for device in null zero full random urandom tty net/tun; do
    touch $root/dev/$device
    mount --bind /dev/$device $root/dev/$device
  done
  for folder in run tmp; do mount -t tmpfs tmpfs $root/$folder; done
  cat /proc/sys/kernel/random/uuid >$root/run/boot-id
  mount --bind $root/run/boot-id $root/proc/sys/kernel/random/boot_id
  # Container runtimes cannot start containers below a chroot.
  cd $root
  pivot_root . mnt
  umount --lazy /mnt
  exec env -i container=lab PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd
' sh $root
`;

export class DebianMachine {
  /** Its files, as seen from outside. */
  readonly root: string;
  readonly host: Host;
  readonly #directory = mkdtempSync(join(tmpdir(), "heddle-debian-"));
  readonly #groups: string;
  readonly #health: Health;
  #process: Background | undefined;

  constructor(host: Host, { path: base }: CacheEntry) {
    if (!existsSync(base)) throw new Error(`${base} is missing; run the test through npm, which makes it`);
    this.host = host;
    run(["mount", "-t", "tmpfs", "tmpfs", this.#directory]);
    const [files, work, hierarchy] = ["files", "work", "groups"].map((name) => this.#folder(name));
    this.root = this.#folder("root");
    const layers = `lowerdir=${base},upperdir=${files},workdir=${work}`;
    run(["mount", "-t", "overlay", "-o", layers, "overlay", this.root]);
    run(["mount", "-t", "cgroup2", "none", hierarchy ?? ""]);
    this.#groups = join(hierarchy ?? "", basename(this.#directory));
    writeFileSync(join(this.root, "etc/hostname"), `${host.name}\n`);
    writeFileSync(join(this.root, "etc/machine-id"), `${randomBytes(16).toString("hex")}\n`);
    for (const unit of masked) run(["ln", "-sf", "/dev/null", join(this.root, "etc/systemd/system", unit)]);
    // No timer elapses, so that a test does not depend on the time of day. A test starts the timer's service itself.
    const timers = join(this.root, "etc/systemd/system/timer.d");
    mkdirSync(timers);
    writeFileSync(join(timers, "never.conf"), "[Timer]\nOnCalendar=\nOnCalendar=2199-01-01\n");
    this.#health = new Health(`Heddle's units on ${host.name}`);
    // A default of systemd leaves the package's units as they are.
    const defaults = join(this.root, "etc/systemd/system.conf.d");
    for (const folder of [defaults, join(this.root, journalFolder)]) mkdirSync(folder, { recursive: true });
    copyFileSync(witnessPath, join(this.root, witnessCopy));
    writeFileSync(
      join(defaults, "witness.conf"),
      `[Manager]\nDefaultEnvironment=NODE_OPTIONS=--require=${witnessCopy}\n`,
    );
  }

  /** Declares that the test provokes a fault of Heddle's units on purpose, such as `/^ended by SIGKILL/`. */
  expectFault(pattern: RegExp): void {
    this.#health.expect(pattern);
  }

  /**
   * Resolves when systemd has finished all jobs of the boot. Each boot has a new boot id and an empty /run.
   * Before a further boot, `Lab.resetNetwork` must give the host a new namespace.
   */
  async boot(): Promise<void> {
    this.host.run(["sysctl", "-qw", ...stockSettings]);
    mkdirSync(this.#groups);
    this.#process = this.host.start(["sh", "-ec", boot, "sh", this.root, this.#groups]);
    await waitFor(
      "Debian to be up",
      () => {
        const { stdout } = this.tryRun(["systemctl", "is-system-running"]);
        return /^(running|degraded)/.test(stdout) || undefined;
      },
      bootMs,
    );
  }

  run(command: readonly string[], options: RunOptions = {}): string {
    return run([...this.#enter, ...command], options);
  }

  tryRun(command: readonly string[], options: RunOptions = {}): Finished {
    return tryRun([...this.#enter, ...command], options);
  }

  /** Stops all units in order. */
  async shutDown(): Promise<void> {
    await this.#searchLeaks();
    this.tryRun(["systemctl", "--no-block", "poweroff"]);
    await this.#process?.ended;
    await this.cutPower();
  }

  /** Kills all processes at once. Files keep what was written to them, flushed or not. */
  async cutPower(): Promise<void> {
    await this.#searchLeaks();
    await this.#process?.killHard();
    if (!existsSync(this.#groups)) return;
    // A cgroup can be removed only when it is empty. The kernel kills its processes when PID 1 exits.
    const remove = ["find", this.#groups, "-depth", "-type", "d", "-exec", "rmdir", "{}", "+"];
    await waitFor("the processes of Debian to end", () => tryRun(remove).status === 0 || undefined);
  }

  async dispose(): Promise<void> {
    await this.cutPower();
    if (this.#process) this.#judgeJournal();
    this.#process = undefined;
    for (const mounted of [this.root, join(this.#directory, "groups"), this.#directory])
      tryRun(["umount", "--lazy", mounted]);
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async #searchLeaks(): Promise<void> {
    for (const unit of units) {
      const group = join(this.#groups, "system.slice", unit, "cgroup.procs");
      // The group also has etcd, BIRD and the scripts of checks.
      for (const pid of unlessGone(() => readFileSync(group, "utf8").match(/\d+/g)) ?? []) {
        if (unlessGone(() => readFileSync(`/proc/${pid}/comm`, "utf8")) !== "heddle\n") continue;
        const leak = await findLeak(Number(pid));
        if (leak) this.#health.add(leak);
      }
    }
  }

  /** Reads the entries of all boots with the machine's own program, because the machine may be switched off. */
  #judgeJournal(): void {
    const script = 'mount -t proc proc "$0/proc"; exec chroot "$0" journalctl "$@"';
    const inMachine = ["unshare", "--mount", "sh", "-ec", script, this.root];
    const { status, stdout, stderr } = tryRun([
      ...inMachine,
      `--directory=${journalFolder}`,
      ...journalQuery,
    ]);
    if (status !== 0 || stderr.includes("No journal files"))
      this.#health.add(`have no readable journal: ${stderr}`);
    for (const fault of faultsInJournal(stdout)) this.#health.add(fault);
  }

  #folder(name: string): string {
    const path = join(this.#directory, name);
    mkdirSync(path);
    return path;
  }

  /** Returns the path at which the real machine finds a file of this one while it runs, also one below /run. */
  livePath(path: string): string {
    return `/proc/${this.#init}/root${path}`;
  }

  /** The process id of PID 1, the only child of unshare. */
  get #init(): string {
    const pid = this.#process?.pid ?? 0;
    const [first = ""] = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ");
    if (first === "") throw new Error("Debian has not started");
    return first;
  }

  /** Command prefix that enters all namespaces of PID 1. */
  get #enter(): readonly string[] {
    return [
      "nsenter",
      "--target",
      this.#init,
      "--all",
      "--root",
      "--wd",
      "env",
      "-i",
      "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
    ];
  }
}

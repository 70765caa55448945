/**
 * Follows a page of the manual word for word, as root on new Debian machines with systemd. A machine has what the pages
 * ask of their reader: Heddle's packages in the home folder, SSH access to the other machines, and Docker if required.
 * The lab's router stands in for the Internet of a page that names `api.example.org`.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { CacheEntry } from "../lab/cache.ts";
import { DistantLab } from "../lab/distant-lab.ts";
import { Lab } from "../lab/lab.ts";
import { OutsideNames } from "../lab/outside-names.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";
import { projectRoot } from "../rules/source-files.ts";
import { ManualMachines, startDocker } from "./machines.ts";
import { type Step, stepsOf } from "./page.ts";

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

export class Reader {
  readonly #sites: Readonly<Record<string, number>> | undefined;
  readonly #docker: Readonly<Record<string, CacheEntry>>;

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
    const machines = new ManualMachines(lab);
    const reboot = async (machine: PackagedHost) => {
      await machines.shutDown(machine);
      await machines.powerOn(machine);
    };
    try {
      const names = new Set(steps.map(({ host }) => host).toSorted());
      const hosts = [...names].map((name) => lab.addHost(name, this.#sites?.[name] ?? 1));
      if (steps.some(({ command }) => command.includes("api.example.org"))) await OutsideNames.start(lab);
      const all = await Promise.all(hosts.map((host) => machines.add(host, this.#docker[host.name])));
      allowSsh(all);
      for (const machine of all) {
        const own = steps.filter(({ host }) => host === machine.host.name);
        if (own.some(({ command }) => /^docker[ -]/.test(command))) machine.sh(startDocker);
        setup(machine);
      }
      for (const step of course)
        await (typeof step === "function"
          ? step((name) => machines.get(name), reboot)
          : machines.perform(step));
    } catch (error) {
      machines.printJournals();
      throw error;
    } finally {
      await machines.dispose();
    }
  }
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

/**
 * Closed stays closed: a neighbour scans two machines with the same firewall and containers, one with plain Docker and one
 * with Heddle. Whatever it reaches only on the second must be a row of the table in docs/concepts/security.md.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import type { Examination } from "../../host/index.ts";
import { commandPoll } from "../lab/heddle.ts";
import { PackagedHosts } from "../lab/packaged-hosts.ts";
import { projectRoot } from "../rules/source-files.ts";
import { type Ipv6Use, Site } from "./site.ts";

export interface Setting {
  readonly ipv6: Ipv6Use;
  /** Turns the firewall on, also for later boots. */
  readonly enable?: (site: Site) => void;
  /** A command line that loads the firewall again, if the host has one. */
  readonly reload?: string;
  /** Makes the node a gateway to both of its LANs. */
  readonly isGateway?: boolean;
  /** Targets that plain Docker leaves open. Heddle must too, once the doctor's fixes are applied. */
  readonly open: readonly string[];
  /** The permitted differences, by their rows in that table. Each pattern matches `STAGE: TARGET`, and must occur. */
  readonly differences: Readonly<Record<string, RegExp>>;
}

export const comparisonMs = 600_000;
/** A datagram may be late on a busy machine. Further scans only add to what is known to be open. */
const scansMax = 4;

export async function compareWithDocker(setting: Setting): Promise<void> {
  const hosts = new PackagedHosts();
  onTestFinished(() => hosts.dispose(), 120_000);
  const open = async (name: string) => new Site(hosts, await hosts.add(name), setting.ipv6);
  const sites = await Promise.all([open("plain"), open("node")]);
  const [plain, node] = sites;
  const patterns = Object.values(setting.differences);
  const isUnlisted = (line: string) => !patterns.some((pattern) => pattern.test(line));
  const found: string[] = [];

  async function compare(stage: string, mustBeOpen: readonly string[] = []): Promise<void> {
    for (const site of sites) await site.ready();
    const allowed = new Set<string>();
    const reached = new Set<string>();
    const wider = () =>
      [...reached]
        .filter((target) => !allowed.has(target))
        .map((target) => `${stage}: ${target}`)
        .toSorted();
    const lost = () => mustBeOpen.filter((target) => !(allowed.has(target) && reached.has(target)));
    for (let scan = 0; scan < scansMax; scan++) {
      const [ofPlain, ofNode] = await Promise.all([plain.scan(), node.scan()]);
      for (const target of ofPlain) allowed.add(target);
      for (const target of ofNode) reached.add(target);
      if (!wider().some(isUnlisted) && lost().length === 0) break;
    }
    // Docker before version 28 fails this, so it is no reference here.
    expect
      .soft([...reached].filter((target) => target.includes("127.0.0.1") && !target.includes("Docker's")))
      .toEqual([]);
    found.push(...wider());
    expect.soft(lost(), `${stage}: targets that must be open`).toEqual([]);
  }

  /** Compares before and after each fix that the doctor prints. */
  async function compareAndFix(stage: string): Promise<void> {
    const examine = () =>
      (JSON.parse(node.machine.tryRun(["heddle", "doctor", "--json"]).stdout) as Examination).obstacles;
    await node.ready();
    node.machine.sh("heddle wait");
    // The findings of probes outlast their cause by some seconds, and have no command as their fix.
    const obstacles = examine().filter(({ code }) => code !== "host-container-probes");
    for (const { cure, fixable } of obstacles) {
      await compare(stage);
      node.machine.sh(fixable ? "heddle doctor --fix || true" : cure);
    }
    await expect.poll(examine, { ...commandPoll, message: stage }).toEqual([]);
    await compare(obstacles.length > 0 ? `${stage}, fixed` : stage, setting.open);
    expect.soft(node.works(), `${stage}: the containers have a network`).toBe(true);
  }

  for (const site of sites) {
    setting.enable?.(site);
    site.startDocker();
  }
  node.machine.sh("heddle init || systemctl is-active heddle");
  plain.runContainers("bridge");
  node.runContainers("heddle");
  if (setting.isGateway) node.addRoutes();
  await compareAndFix("set-up");

  await Promise.all(sites.map((site) => site.reboot()));
  await compareAndFix("reboot");

  if (setting.reload) {
    for (const site of sites) site.machine.sh(setting.reload);
    await compareAndFix("reload");
  }

  for (const site of sites) site.removeNetworks();
  node.machine.sh("heddle down --purge --yes");
  await compare(
    "purge",
    setting.open.filter((target) => /Docker's bridge|of the host/.test(target)),
  );

  expect(found.filter((line) => isUnlisted(line) || line.startsWith("purge"))).toEqual([]);
  const page = readFileSync(join(projectRoot, "docs/concepts/security.md"), "utf8");
  for (const [row, pattern] of Object.entries(setting.differences)) {
    expect(found).toContainEqual(expect.stringMatching(pattern));
    expect(page.includes(`\n| ${row} |`), `the security model has the row "${row}"`).toBe(true);
  }
}

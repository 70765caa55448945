/** One host of a lab: commands in its namespace, its own directories, containers, and kernel state. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Background, type Finished, type RunOptions, run, runAsync, tryRun } from "./command.ts";
import { Container } from "./container.ts";
import { heddleCommand } from "./heddle.ts";
import type { HostRoot } from "./root/host-root.ts";

export interface HostSpec {
  readonly name: string;
  readonly netns: string;
  /** IPv4 address on the underlay. */
  readonly address: string;
  readonly directory: string;
  /** Name prefix of this host's container namespaces. */
  readonly prefix: string;
  /** Defaults to the machine's root. */
  readonly root?: HostRoot;
}

export class Host {
  readonly name: string;
  readonly netns: string;
  /** Only `Lab.renumber` and `changePublicAddress` change it. */
  address: string;
  /** The address at which other sites reach the host, in the laboratory with distance. */
  publicAddress: string | undefined;
  readonly dataDir: string;
  readonly runDir: string;
  readonly binDir: string;
  readonly confDir: string;
  /** Command prefix that runs a program on this host. */
  readonly enter: readonly string[];
  /** The ACL token that the operator needs here. `askApi`, `allApplied` and `fabric.ask` send it; `heddle` does not. */
  token: string | undefined;
  /** Variables for every program that `start` runs here. */
  environment: Readonly<Record<string, string>> = {};
  readonly #root: HostRoot | undefined;
  readonly #prefix: string;
  readonly #processes: Background[] = [];
  readonly #containers: Container[] = [];

  constructor(spec: HostSpec) {
    this.name = spec.name;
    this.netns = spec.netns;
    this.address = spec.address;
    this.#prefix = spec.prefix;
    this.#root = spec.root;
    this.enter = spec.root?.enter ?? ["nsenter", `--net=${spec.netns}`];
    this.dataDir = join(spec.directory, "data");
    this.runDir = join(spec.directory, "run");
    this.binDir = join(spec.directory, "cni-bin");
    this.confDir = join(spec.directory, "cni-conf");
    for (const directory of [this.dataDir, this.runDir, this.binDir, this.confDir])
      mkdirSync(directory, { recursive: true });
  }

  run(command: readonly string[], options: RunOptions = {}): string {
    return run([...this.enter, ...command], options);
  }

  tryRun(command: readonly string[], options: RunOptions = {}): Finished {
    return tryRun([...this.enter, ...command], options);
  }

  runAsync(command: readonly string[], options: RunOptions = {}): Promise<Finished> {
    return runAsync([...this.enter, ...command], options);
  }

  /** Starts a program in the background of this host; it ends with the host at the latest. */
  start(command: readonly string[], env: Readonly<Record<string, string>> = {}): Background {
    const process = new Background([...this.enter, ...command], { ...this.environment, ...env });
    this.#processes.push(process);
    return process;
  }

  /** The command line of Heddle on this host, with this host's directories. */
  heddle(...args: readonly string[]): string[] {
    return heddleCommand(...args, "--run-dir", this.runDir);
  }

  get containers(): readonly Container[] {
    return this.#containers;
  }

  addContainer(name: string): Container {
    const container = new Container(`${this.#prefix}${name}`);
    this.#containers.push(container);
    return container;
  }

  /** Links, addresses, routes, rules, static neighbours, nft and namespaces' names, as sorted text lines. */
  snapshot(system: Pick<Host, "run"> = this): string[] {
    const commands = [
      ["ip", "-o", "link"],
      ["ip", "-o", "addr"],
      ["ip", "route", "show", "table", "all"],
      ["ip", "-6", "route", "show", "table", "all"],
      ["ip", "rule"],
      ["ip", "-6", "rule"],
      ["ip", "neigh", "show", "nud", "permanent"],
      ["nft", "list", "ruleset"],
      ["sysctl", "net.ipv4.ip_forward", "net.ipv6.conf.all.forwarding"],
    ];
    return commands
      .flatMap((command) => withoutRecords(system.run(command)).split("\n").map(withoutCounters))
      .filter((line) => line !== "")
      .toSorted();
  }

  async dispose(): Promise<void> {
    for (const process of this.#processes) await process.killHard();
    for (const container of this.#containers) await container.dispose();
    this.#root?.dispose();
  }
}

/**
 * Drops the elements of the nftables sets that record refused packets.
 * Also removes the rest of the node lease, which each renewal changes.
 */
export function withoutRecords(ruleset: string): string {
  return ruleset
    .replaceAll(/(set record_\w+ \{[^{}]*?)\s*elements = \{[^}]*\}/g, "$1")
    .replace(/(?<=\b(?:ip6?|arp)) timeout \S+/g, "");
}

/** Drops volatile values: lifetimes, timers, counters. */
function withoutCounters(line: string): string {
  return line
    .replace(/packets \d+ bytes \d+/g, "")
    .replace(/(valid_lft|preferred_lft|expires) \S+/g, "")
    .replace(/\s+/g, " ")
    .trim();
}

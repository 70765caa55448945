/** The common course of `heddle init` and `heddle join`: name the changes, make them, wait for the node, and examine the host. */

import { spawnSync } from "node:child_process";
import { existsSync, realpathSync } from "node:fs";
import { hostname } from "node:os";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { ProcessStatus } from "../../api/index.ts";
import { isNodeHostName } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { makeDirectory, writeWhole } from "../../base/files/index.ts";
import { formatDuration, shellWord } from "../../base/text/index.ts";
import { keptNodeName } from "../../daemon/index.ts";
import { examine, findingsText } from "../commands/doctor.ts";
import { notReady } from "../commands/status.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";
import type { DockerDnsPlan } from "./docker-dns.ts";
import { dockerDnsPlan, dockerOffer, installDns, installPlugin, restartLeftNow } from "./docker-engine.ts";
import type { LocationOptions } from "./location.ts";
import { statusIn } from "./machine.ts";
import { awaitsRecovery, type Change, isConnected, type Machine, unitOfCommand } from "./plan.ts";
import type { Resource } from "./resources.ts";
import type { Settings } from "./settings.ts";

export interface SetupOptions extends LocationOptions {
  readonly node?: string;
  readonly advertise?: string;
  /** Undefined without `--fast-path` and `--no-fast-path`. */
  readonly fastPath?: boolean;
  readonly dockerDns?: boolean;
  readonly besideConsul?: string | true;
  readonly dryRun?: boolean;
  readonly json?: boolean;
}

export interface Setup {
  readonly machine: Machine;
  readonly desired: Settings;
  readonly changes: readonly Change[];
  readonly uses: readonly Resource[];
  /** Sentences about what the tables cannot show. */
  readonly notes: readonly string[];
  /** Makes the changes that only one of the commands has, or that it makes in its own way. */
  readonly apply: Partial<Record<Change["kind"], () => Promise<void> | void>>;
  /** Returns the time that the agent may take to reach its server, if that is longer than usual. */
  connectMs?(): number;
  /** Returns the settings to restart with, if the node has learned from its server that the desired ones do not fit. */
  amended?(status: ProcessStatus): Settings | undefined;
  /** Returns the fields and the text of the result, when the node is connected. */
  conclude(status: ProcessStatus): Promise<{ readonly fields: object; readonly text: string }>;
}

/** Time in which a started agent must reach its server. */
const connectMaxMs = 30_000;
/** Time in which a connected node normally gets ready. A row that stays degraded is left to the doctor. */
const settleMaxMs = 10_000;
const pollMs = 100;

const kernelNote =
  "The agent turns on IP forwarding, and adds interfaces, routes and nftables tables. `heddle down --purge` removes them.";

/** @throws CLI_SETUP_FAILED, FILES_WRITE_FAILED, the errors of `apply` and of `dockerDnsPlan` */
export async function carryOut(own: Setup, options: SetupOptions): Promise<void> {
  const { machine, desired, uses } = own;
  const docker: DockerDnsPlan = options.dockerDns
    ? await dockerDnsPlan(machine, desired)
    : { changes: [], notes: [] };
  let { leftStep } = docker;
  const changes = [...own.changes, ...docker.changes];
  const notesNow = () => [...own.notes, ...docker.notes, ...(leftStep ? [leftStep] : []), kernelNote];
  const setup = { ...own, changes, notes: notesNow() };
  const dryRun = options.dryRun ?? false;
  const plan = { dryRun, changes, uses, notes: setup.notes };
  if (dryRun)
    return print(options, plan, () => `${planText(setup)}\nThis was a dry run, which changed nothing.`);
  if (!options.json) print({}, plan, () => planText(setup));
  for (const change of changes) {
    if (change.kind === "docker-restart") leftStep = await restartLeftNow();
    if (change.kind !== "docker-restart" || !leftStep) await make(change, setup);
  }
  const hasRestartedDocker = !leftStep && changes.some(({ kind }) => kind === "docker-restart");
  const ready = () =>
    whenReady(machine, Math.max(connectMaxMs, setup.connectMs?.() ?? 0), hasRestartedDocker);
  let status = await ready();
  const amended = setup.amended?.(status);
  if (amended) {
    writePrivate(amended.path, amended.text);
    systemctl(["restart"], unitOfCommand.join);
    status = await ready();
  }
  const { fields, text } = await setup.conclude(status);
  const doctor = await examine(machine);
  const result = { ...plan, notes: notesNow(), node: status.node, ...fields, doctor };
  print(options, result, () =>
    [text, leftStep ?? dockerOffer(), `Findings of \`heddle doctor\`:\n${findingsText(doctor)}`]
      .filter(Boolean)
      .join("\n\n"),
  );
  if (doctor.obstacles.length > 0) process.exitCode = 1;
}

function planText({ changes, uses, notes }: Setup): string {
  const rows = changes.map(({ target, summary }) => [target, summary]);
  const resources = uses.map(({ value, purpose }) => [value, purpose]);
  return [
    changes.length === 0 ? "Nothing needs to change." : table(["TARGET", "CHANGE"], rows),
    table(["PORT OR RANGE", "USE"], resources),
    `${notes.join("\n")}\n`,
  ].join("\n\n");
}

async function make({ kind, target }: Change, { desired, machine, apply }: Setup): Promise<void> {
  if (kind === "settings" && !apply.settings) writePrivate(target, desired.text);
  else if (kind === "restart" || kind === "start") systemctl([kind], target);
  else if (kind === "docker-plugin") installPlugin(machine.runDir);
  else if (kind === "docker-dns") installDns(machine.runDir);
  else if (kind === "docker-restart") systemctl(["try-restart"], target);
  else if (kind === "disable") systemctl(["disable", "--now"], target);
  else if (kind !== "enable") await apply[kind]?.();
  else {
    try {
      systemctl(["enable", "--now"], target);
    } catch (error) {
      // The unit would otherwise restart five times per second, and at every boot.
      if (!machine.units[target]?.isEnabled) spawnSync("systemctl", ["disable", "--now", "--", target]);
      // The start of a server has stopped the agent of a node.
      const agent = unitOfCommand.join;
      if (target !== agent && machine.units[agent]?.isActive) spawnSync("systemctl", ["start", "--", agent]);
      throw error;
    }
  }
}

/** Replaces a file that only root may read. A symbolic link stays. */
export function writePrivate(path: string, text: string): void {
  makeDirectory(dirname(path), 0o755);
  writeWhole(existsSync(path) ? realpathSync(path) : path, text, 0o600);
}

/** Returns when the unit has started. @throws CLI_SETUP_FAILED with the unit's own last error */
function systemctl(words: readonly string[], unit: string): void {
  const since = `--since=@${Math.floor(Date.now() / 1000)}`;
  const { status, stderr, error } = spawnSync("systemctl", [...words, "--", unit], { encoding: "utf8" });
  if (status === 0) return;
  spawnSync("journalctl", ["--sync"]);
  const log =
    spawnSync("journalctl", ["--unit", unit, since, "--output=cat"], { encoding: "utf8" }).stdout ?? "";
  const logged = [...log.matchAll(/^heddle: (.*?)(?: \[\w+\])?$/gm)].at(-1)?.[1];
  const why = logged ?? `${error?.message ?? causeIn(stderr)}; see \`journalctl -u ${unit}\``;
  throw new FabricError("CLI_SETUP_FAILED", `start ${unit}: ${why}; then run this command again`);
}

/** Returns the cause in an error of systemctl, which follows its notes on links and precedes its pointer to the log. */
export function causeIn(stderr: string): string {
  const cause = stderr.split("\n").findLast((line) => line.trim() !== "" && !line.startsWith("See "));
  return cause?.trim().replace(/\.$/, "") ?? "systemctl has failed";
}

/** @throws CLI_SETUP_FAILED if the agent reaches no server */
async function whenReady(
  { runDir, certified }: Machine,
  connectMs: number,
  needsDocker: boolean,
): Promise<ProcessStatus> {
  const startMs = performance.now();
  let connectedMs: number | undefined;
  for (;;) {
    const status = await statusIn(runDir);
    const nowMs = performance.now();
    if (status && awaitsRecovery(status)) return status;
    if (status && isConnected(status)) {
      connectedMs ??= nowMs;
      const isSettled = !notReady(status.components) && (!needsDocker || followsDocker(status));
      if (isSettled || nowMs - connectedMs > settleMaxMs) return status;
    } else if (nowMs - startMs > connectMs) {
      const why =
        status?.components.find(({ name }) => name === "server")?.summary ?? "the agent does not respond";
      const fix = certified
        ? `a revoked node needs a token from \`heddle token create --node ${shellWord(certified.name)}\``
        : "`heddle status` shows whether it connects later";
      throw new FabricError(
        "CLI_SETUP_FAILED",
        `wait ${formatDuration(connectMs)} for the node: ${why}; ${fix}`,
      );
    }
    await sleep(pollMs);
  }
}

function followsDocker({ components }: ProcessStatus): boolean {
  return components.some(({ name, details }) => name === "docker" && details?.["engine"] === "connected");
}

/** Returns the name that the agent will give this node. @throws CLI_USAGE */
export function nodeName(
  { settings, status, certified, dataDir }: Machine,
  chosen: string | undefined,
): string {
  const name = (
    chosen ??
    settings.value("node") ??
    status?.node ??
    certified?.name ??
    keptNodeName(dataDir) ??
    hostName()
  ).toLowerCase();
  if (isNodeHostName(name)) return name;
  throw new FabricError(
    "CLI_USAGE",
    `name this node ${JSON.stringify(name)}: expected letters, digits, hyphens and dots, at most 63; set a valid name with --node`,
  );
}

export function hostName(): string {
  return hostname().replace(/\..*/, "").toLowerCase();
}

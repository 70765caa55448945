/**
 * `heddle docker install | uninstall`: the file that registers the plugin with the Docker Engines of this host, and with
 * `--dns` the engine's name server. Advice goes to standard error, so that the scripts of the packages show it too.
 */

import { join, resolve } from "node:path";
import type { Command } from "commander";
import { systemClock } from "../../base/clock/index.ts";
import { printable } from "../../base/files/index.ts";
import { someOf } from "../../base/text/index.ts";
import { dockerSocket } from "../../daemon/index.ts";
import {
  type DnsChange,
  EngineClient,
  type EngineProcess,
  engineConfigPath,
  engineResolver,
  engineSocket,
  findEngine,
  installDocker,
  installEngineDns,
  installedDockerSocket,
  lanFix,
  uninstallDocker,
  uninstallEngineDns,
} from "../../features/index.ts";
import { installedRunDir } from "../installed-run-dir.ts";
import { printActions } from "../print.ts";
import { packagedRunDir } from "../service-manager.ts";

interface DockerOptions {
  readonly pluginDir: string;
  readonly runDir: string;
  readonly dns?: boolean;
  readonly engineConfig?: string;
  readonly dryRun?: boolean;
  readonly json?: boolean;
}

const restart = "`systemctl restart docker` does that, and restarts the containers";

export async function install(options: DockerOptions, command: Command): Promise<void> {
  const { pluginDir, dryRun = false } = options;
  const runDir = installedRunDir(command, installedDockerSocket(resolve(pluginDir)));
  const engine = options.dns ? findEngine() : undefined;
  const path = resolve(options.engineConfig ?? engineConfigPath(engine));
  const change = options.dns ? [installEngineDns({ path, runDir, dryRun }, engine)] : [];
  const address = `unix://${join(runDir, dockerSocket)}`;
  const actions = installDocker({ pluginDir: resolve(pluginDir), address, dryRun });
  printActions(options, [...actions, ...change.map(described)]);
  for (const each of change) {
    for (const effect of await sideEffectsOf(each, engine)) advise(effect);
    if (dryRun) advise("this was a dry run, which changed nothing");
    else if (engine && (each.kind === "write" || engineResolver(engine) === "pending"))
      advise(`Docker reads the setting at its next start; ${restart}`);
  }
}

/** Returns the cases in which containers miss names after the change, each with its fix. */
export async function sideEffectsOf(
  { kind, after }: DnsChange,
  engine: EngineProcess | undefined,
): Promise<readonly string[]> {
  const effects: string[] = [];
  const others = after.slice(1).join(" ");
  if (kind === "write" && others)
    effects.push(
      `the list keeps ${others}, and Alpine on the default bridge asks all servers at once, so it can miss the fabric's names; give them to the agent with --upstream, and remove them from the file`,
    );
  const lans = engine ? await lanNetworks(engineSocket(engine)) : [];
  if (lans.length > 0)
    effects.push(
      `containers of the macvlan or ipvlan networks ${someOf(lans)} cannot reach Heddle, and will lose outside names; ${lanFix}`,
    );
  return effects;
}

export async function uninstall(options: DockerOptions): Promise<void> {
  const { pluginDir, dryRun = false } = options;
  const actions = uninstallDocker({ pluginDir: resolve(pluginDir), dryRun });
  // A second agent of this host, with a run directory of its own, takes back only its own change.
  const runDir = resolve(options.runDir);
  const change = undo(options.engineConfig, { dryRun, ...(runDir !== packagedRunDir && { runDir }) });
  printActions(options, [...actions, ...change.map(described)]);
}

/** The step of `heddle down --purge`. Returns its lines. */
export function undoEngineDns({
  runDir,
  dryRun = false,
}: Pick<DockerOptions, "runDir" | "dryRun">): readonly string[] {
  return undo(undefined, { runDir: resolve(runDir), dryRun }).map(
    (change) => `restore ${change.path}: ${described(change).change}`,
  );
}

/** The status names the containers later, so an engine that does not answer is no error here. */
async function lanNetworks(socketPath: string): Promise<readonly string[]> {
  const client = new EngineClient({ socketPath, clock: systemClock });
  const networks = await client.listNetworks().catch(() => []);
  client.close();
  return networks.flatMap(({ lanName }) => lanName ?? []);
}

function undo(
  config: string | undefined,
  how: { readonly runDir?: string; readonly dryRun: boolean },
): DnsChange[] {
  const engine = findEngine();
  const isInUse = engine !== undefined && engineResolver(engine) === "heddle";
  const change = uninstallEngineDns({ ...how, path: resolve(config ?? engineConfigPath(engine)) });
  if (change && isInUse)
    advise(`Docker's containers ask Heddle for all names until Docker starts again; ${restart}`);
  return change ? [change] : [];
}

function described(change: DnsChange): DnsChange & { readonly change: string } {
  const list = (servers: readonly string[]) => printable(servers.join(", ")) || "unset";
  const from = change.kind === "keep" ? "" : `${list(change.before)} -> `;
  return { ...change, change: `"dns": ${from}${list(change.after)}` };
}

function advise(text: string): void {
  process.stderr.write(`heddle: ${printable(text)}\n`);
}

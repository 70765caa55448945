/** `heddle netavark install | uninstall`: the driver's file on this host. */

import { join, resolve } from "node:path";
import type { Command } from "commander";
import { netavarkSocket, version } from "../../daemon/index.ts";
import { installNetavark, uninstallNetavark } from "../../features/index.ts";
import { installedSocket } from "../../plugins/index.ts";
import { installedRunDir } from "../installed-run-dir.ts";
import { printActions } from "../print.ts";

interface NetavarkOptions {
  readonly pluginDir: string;
  readonly runDir: string;
  readonly dryRun?: boolean;
  readonly json?: boolean;
}

export async function install(options: NetavarkOptions, command: Command): Promise<void> {
  const runDir = installedRunDir(command, installedSocket(resolve(options.pluginDir)));
  printActions(options, installNetavark(settle({ ...options, runDir })));
}

export async function uninstall(options: NetavarkOptions): Promise<void> {
  printActions(options, uninstallNetavark(settle(options)));
}

function settle({ pluginDir, runDir, dryRun = false }: NetavarkOptions) {
  const socketPath = join(resolve(runDir), netavarkSocket);
  return { socketPath, pluginDir: resolve(pluginDir), version, dryRun };
}

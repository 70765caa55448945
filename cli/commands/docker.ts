/** `heddle docker install | uninstall`: the file that registers the plugin with the Docker Engines of this host. */

import { join, resolve } from "node:path";
import { dockerSocket } from "../../daemon/index.ts";
import { installDocker, uninstallDocker } from "../../plugins/index.ts";
import { printActions } from "../print.ts";

interface DockerOptions {
  readonly pluginDir: string;
  readonly runDir: string;
  readonly dryRun?: boolean;
  readonly json?: boolean;
}

export async function install(options: DockerOptions): Promise<void> {
  const { pluginDir, runDir, dryRun = false } = options;
  const address = `unix://${join(resolve(runDir), dockerSocket)}`;
  printActions(options, installDocker({ pluginDir: resolve(pluginDir), address, dryRun }));
}

export async function uninstall(options: DockerOptions): Promise<void> {
  const { pluginDir, dryRun = false } = options;
  printActions(options, uninstallDocker({ pluginDir: resolve(pluginDir), dryRun }));
}

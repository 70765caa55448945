/** `heddle cni install | uninstall`: the plugin's files on this host, with warnings if runtimes will not use them. */

import { join, resolve } from "node:path";
import type { Command } from "commander";
import { isFabricError } from "../../base/errors/index.ts";
import { cniSocket } from "../../daemon/index.ts";
import {
  installCni,
  installedNetwork,
  installedSocket,
  listsBefore,
  uninstallCni,
} from "../../plugins/index.ts";
import { connect } from "../connection.ts";
import { installedRunDir } from "../installed-run-dir.ts";
import { printActions } from "../print.ts";

interface CniOptions {
  readonly binDir: string;
  readonly confDir: string;
  readonly runDir: string;
  readonly network?: string;
  readonly name?: string;
  readonly also?: readonly string[] | false;
  readonly first?: boolean;
  readonly withStatus?: boolean;
  readonly verify?: boolean;
  readonly dryRun?: boolean;
  readonly json?: boolean;
}

export async function install(given: CniOptions, command: Command): Promise<void> {
  const runDir = installedRunDir(command, installedSocket(resolve(given.binDir)));
  const options = { ...given, runDir, network: given.network ?? installedNetwork(resolve(given.confDir)) };
  printActions(options, installCni(settle(options)));
  if (!options.dryRun) warnIfBehind(options);
  if (options.verify) await warnIfUnknown(options);
}

export async function uninstall(options: CniOptions): Promise<void> {
  printActions(options, uninstallCni(settle(options)));
}

function settle(options: CniOptions) {
  const { binDir, confDir, runDir, network, name, also = [], first, withStatus, dryRun = false } = options;
  const socketPath = join(resolve(runDir), cniSocket);
  return {
    socketPath,
    binDir: resolve(binDir),
    confDir: resolve(confDir),
    dryRun,
    also,
    ...(first !== undefined && { first }),
    ...(withStatus !== undefined && { withStatus }),
    ...(network !== undefined && { network }),
    ...(name !== undefined && { name }),
  };
}

/** Most runtimes, such as containerd and CRI-O, use only the first configuration in the directory. */
function warnIfBehind({ confDir }: CniOptions): void {
  const [list] = listsBefore(resolve(confDir));
  if (!list) return;
  process.stderr.write(
    `heddle: ${list.path} is sorted first, so most runtimes use its network ${JSON.stringify(list.name)}; run \`heddle cni install --first\` to use Heddle's network\n`,
  );
}

/** Only warns: networks may be created, and Heddle started, after the plugin is installed. */
async function warnIfUnknown({ runDir, network = "default", also = [] }: CniOptions): Promise<void> {
  try {
    const networks = await connect({ runDir }).networks();
    for (const requested of [network, ...(also || [])]) {
      if (networks.some(({ name }) => name === requested)) continue;
      process.stderr.write(
        `heddle: network ${JSON.stringify(requested)} does not exist yet; create it with \`heddle network create\`\n`,
      );
    }
  } catch (error) {
    if (!isFabricError(error)) throw error;
    // With ACLs, the operator of a node usually has no token there, and the installation needs none.
    const note =
      error.code === "REGISTRY_PERMISSION_DENIED"
        ? "the names of the networks were not checked, because that needs a token in HEDDLE_TOKEN"
        : error.message;
    process.stderr.write(`heddle: ${note}\n`);
  }
}

/**
 * `heddle.spec`: one line with the plugin's address, for engines that do not look at the socket in their own
 * directory, or that start before it exists. Written atomically. A file with this name but other contents is
 * foreign and stays.
 *
 * Source: https://docs.docker.com/engine/extend/plugin_api/#plugin-discovery
 */

import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { makeDirectory, replaceFile } from "../../../base/files/index.ts";
import type { InstallAction } from "../../../plugins/index.ts";

export interface DockerInstallOptions {
  /** Plugin directory of engines: /etc/docker/plugins or /usr/lib/docker/plugins. */
  readonly pluginDir: string;
  /** For example `unix:///run/heddle/docker.sock`. */
  readonly address: string;
  /** Changes nothing and returns the planned actions. */
  readonly dryRun?: boolean;
}

/** Matches Heddle's line: any path that ends like the agent's socket. */
const ownLine = /^unix:\/\/\/\S*\/docker\.sock\n?$/;

export function specPath(pluginDir: string): string {
  return join(pluginDir, "heddle.spec");
}

/** Returns the socket that the installed file names, if there is one. @throws DOCKER_FILE_FOREIGN, DOCKER_INSTALL_FAILED */
export function installedDockerSocket(pluginDir: string): string | undefined {
  return readOwn(specPath(pluginDir))?.trim().slice("unix://".length);
}

/** Idempotent. @throws DOCKER_FILE_FOREIGN, DOCKER_INSTALL_FAILED, FILES_DIRECTORY_FAILED */
export function installDocker({
  pluginDir,
  address,
  dryRun,
}: DockerInstallOptions): readonly InstallAction[] {
  const path = specPath(pluginDir);
  const desired = `${address}\n`;
  const current = readOwn(path);
  if (current === desired) return [{ kind: "keep", path }];
  if (!dryRun) {
    makeDirectory(pluginDir, 0o755);
    attempt("write", path, () => replaceFile(path, desired, 0o644));
  }
  return [{ kind: "write", path }];
}

/** Idempotent. @throws DOCKER_FILE_FOREIGN, DOCKER_INSTALL_FAILED */
export function uninstallDocker({
  pluginDir,
  dryRun,
}: Pick<DockerInstallOptions, "pluginDir" | "dryRun">): readonly InstallAction[] {
  const path = specPath(pluginDir);
  if (readOwn(path) === undefined) return [];
  if (!dryRun) attempt("remove", path, () => rmSync(path, { force: true }));
  return [{ kind: "remove", path }];
}

/** Undefined when there is none. @throws DOCKER_FILE_FOREIGN */
function readOwn(path: string): string | undefined {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw failed("read", path, error);
  }
  if (ownLine.test(text)) return text;
  throw new FabricError(
    "DOCKER_FILE_FOREIGN",
    `install the Docker plugin: ${path} belongs to another program; move it away, or use another --plugin-dir`,
  );
}

/** @throws DOCKER_INSTALL_FAILED */
export function attempt<T>(action: string, path: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw failed(action, path, cause);
  }
}

function failed(action: string, path: string, cause: unknown): FabricError {
  const why = messageOf(cause);
  return new FabricError("DOCKER_INSTALL_FAILED", `${action} ${path}: ${why}; run the command as root`, {
    cause,
  });
}

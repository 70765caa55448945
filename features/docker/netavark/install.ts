/**
 * Installs Heddle's driver in netavark's driver directory, and removes it. The driver is the static binary of
 * the CNI plugin.
 */

import { readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { FabricError } from "../../../base/errors/index.ts";
import { makeDirectory, replaceFile } from "../../../base/files/index.ts";
import { attempt, buildShim, failureTexts, type InstallAction, isShim } from "../../../plugins/index.ts";
import { errorAnswer, infoOf } from "./plugin.ts";

export interface NetavarkInstallOptions {
  /** Socket of the agent. */
  readonly socketPath: string;
  readonly pluginDir: string;
  readonly version: string;
  readonly dryRun?: boolean;
}

/** The driver's name in `podman network create --driver`. */
const driverName = "heddle";

/** Idempotent. @throws CNI_FILE_FOREIGN, CNI_INSTALL_FAILED, CNI_SHIM_UNSUPPORTED, FILES_DIRECTORY_FAILED */
export function installNetavark(options: NetavarkInstallOptions): readonly InstallAction[] {
  const { pluginDir, dryRun = false } = options;
  const path = join(pluginDir, driverName);
  const content = driverBinary(options);
  if (present(path)?.equals(content)) return [{ kind: "keep", path }];
  if (!dryRun) {
    makeDirectory(pluginDir, 0o755);
    attempt("write", path, () => replaceFile(path, content, 0o755));
  }
  return [{ kind: "write", path }];
}

/** Idempotent. @throws CNI_FILE_FOREIGN, CNI_INSTALL_FAILED */
export function uninstallNetavark({
  pluginDir,
  dryRun = false,
}: NetavarkInstallOptions): readonly InstallAction[] {
  const path = join(pluginDir, driverName);
  if (!present(path)) return [];
  if (!dryRun) attempt("remove", path, () => rmSync(path));
  return [{ kind: "remove", path }];
}

function driverBinary({ socketPath, version }: NetavarkInstallOptions): Uint8Array {
  const { noAgent, noPermission, noAnswer, tooLarge, brokenInput } = failureTexts(socketPath);
  return buildShim({
    socketPath,
    protocol: { words: "arguments", prefix: "", versionCall: "info", statusCall: "status" },
    canned: {
      version: { status: 0, stdout: `${JSON.stringify(infoOf(version))}\n` },
      status: errorAnswer(noAgent),
      noAgent: errorAnswer(noAgent),
      noPermission: errorAnswer(noPermission),
      noAnswer: errorAnswer(noAnswer),
      tooLarge: errorAnswer(tooLarge),
      brokenInput: errorAnswer(brokenInput),
    },
  });
}

/** @throws CNI_FILE_FOREIGN for a file that is not Heddle's */
function present(path: string): Buffer | undefined {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (!stat) return undefined;
  const content = stat.isFile() ? attempt("read", path, () => readFileSync(path)) : undefined;
  if (content && isShim(content)) return content;
  throw new FabricError(
    "CNI_FILE_FOREIGN",
    `install the netavark driver: ${path} belongs to another program; move it away, or use another directory`,
    { details: { path } },
  );
}

/**
 * Installs the plugin binary and network lists where container runtimes look for them, and removes exactly
 * those. Files are replaced atomically (written to a temporary file, then renamed). The binary is first, so
 * that no runtime reads a list whose plugin is missing.
 *
 * The content identifies Heddle's files (network-list.ts). A list that an operator has extended stays
 * unchanged. A foreign file with the same name stops both operations before any change.
 */

import { readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { makeDirectory, replaceFile } from "../../base/files/index.ts";
import { pluginType } from "./config.ts";
import { firstFileName, furtherFileName, mainFileName, ownFileNames } from "./list-names.ts";
import { listNameOf, listText, type Owner, ownerOfList, ownListIn } from "./network-list.ts";
import { buildShim, isShim } from "./shim/shim.ts";

export interface CniInstallOptions {
  /** Socket of the agent. */
  readonly socketPath: string;
  /** Default /opt/cni/bin. */
  readonly binDir?: string;
  /** Default /etc/cni/net.d. */
  readonly confDir?: string;
  /** Name of the network for runtimes; default: the installed one, else `listNameOf` the network. */
  readonly name?: string;
  /** The network that containers join; default `default`. */
  readonly network?: string;
  /** Further networks, each with its own list, for containers that request them by name. */
  readonly also?: readonly string[];
  /** Sorts the list before those of other plugins, because most runtimes use the first one. */
  readonly first?: boolean;
  /** Lets runtimes use CNI 1.1.0, with its commands STATUS and GC. */
  readonly withStatus?: boolean;
  /** Changes nothing and returns the planned actions. */
  readonly dryRun?: boolean;
}

/** A completed or planned change to one file. */
export interface InstallAction {
  readonly kind: "write" | "keep" | "remove";
  readonly path: string;
}

interface OwnFile {
  readonly path: string;
  readonly mode: number;
  readonly content: Uint8Array;
  readonly ownerOf: (content: Uint8Array) => Owner;
}

/** Idempotent. @throws CNI_FILE_FOREIGN before anything is changed, CNI_SHIM_UNSUPPORTED, CNI_INSTALL_FAILED, FILES_DIRECTORY_FAILED */
export function installCni(options: CniInstallOptions): readonly InstallAction[] {
  const { dryRun, confDir, first, network = "default", also = [] } = settled(options);
  const current = mainFileName(confDir);
  const name = options.name ?? installedName(join(confDir, current), network) ?? listNameOf(network);
  const main = first ? firstFileName(confDir) : current;
  const moved = main === current ? undefined : join(confDir, current);
  const text = (listName: string, joined: string) => listText(listName, joined, options.withStatus);
  const files = [
    binaryFile(options),
    listFile(join(confDir, main), text(name, network), moved),
    ...also.map((each) => listFile(join(confDir, furtherFileName(each)), text(listNameOf(each), each))),
  ].map((file) => ({ file, state: stateOf(file) }));
  const actions = files.map(({ file, state }): InstallAction => {
    if (state === "same" || state === "edited") return { kind: "keep", path: file.path };
    if (!dryRun) {
      makeDirectory(dirname(file.path), 0o755);
      attempt("write", file.path, () => replaceFile(file.path, file.content, file.mode));
    }
    return { kind: "write", path: file.path };
  });
  return moved !== undefined && statSync(moved, { throwIfNoEntry: false })
    ? [...actions, remove(moved, dryRun)]
    : actions;
}

/** Idempotent; removes the lists first. @throws CNI_FILE_FOREIGN before anything is changed, CNI_INSTALL_FAILED */
export function uninstallCni(options: CniInstallOptions): readonly InstallAction[] {
  const { dryRun, confDir } = settled(options);
  const lists = ownFileNames(confDir).map((file) => listFile(join(confDir, file), ""));
  const files = [...lists, binaryFile(options)].map((file) => ({ path: file.path, state: stateOf(file) }));
  return files
    .filter(({ state }) => state !== "absent")
    .map(({ path, state }) => (state === "edited" ? { kind: "keep", path } : remove(path, dryRun)));
}

function settled(options: CniInstallOptions) {
  const { confDir = "/etc/cni/net.d", dryRun = false, first = false, ...rest } = options;
  return { ...rest, confDir, dryRun, first };
}

function binaryFile({ socketPath, binDir = "/opt/cni/bin" }: CniInstallOptions): OwnFile {
  return {
    path: join(binDir, pluginType),
    mode: 0o755,
    content: buildShim({ socketPath }),
    ownerOf: (content) => (isShim(content) ? "ours" : "foreign"),
  };
}

/** `from`: the same list under a previous name, whose changes by an operator are kept. */
function listFile(path: string, text: string, from?: string): OwnFile {
  const made = Buffer.from(text);
  const earlier = from !== undefined && statSync(from, { throwIfNoEntry: false }) ? readFileSync(from) : made;
  const content = ownerOfList(earlier) === "edited" ? earlier : made;
  return { path, mode: 0o644, content, ownerOf: ownerOfList };
}

/** The name in an existing list, if it is Heddle's own for this network. */
function installedName(path: string, network: string): string | undefined {
  const present = statSync(path, { throwIfNoEntry: false })?.isFile() ? readFileSync(path) : undefined;
  const list = present && ownListIn(present);
  return list?.plugins[0].network === network ? list.name : undefined;
}

function remove(path: string, dryRun: boolean): InstallAction {
  if (!dryRun) attempt("remove", path, () => rmSync(path, { force: true }));
  return { kind: "remove", path };
}

function stateOf({ path, mode, content, ownerOf }: OwnFile): "absent" | "same" | "outdated" | "edited" {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (!stat) return "absent";
  const present = stat.isFile() ? attempt("read", path, () => readFileSync(path)) : undefined;
  const owner = present ? ownerOf(present) : "foreign";
  if (owner === "foreign") {
    throw new FabricError(
      "CNI_FILE_FOREIGN",
      `install the CNI plugin: ${path} belongs to another program; move it away, or use another directory`,
      { details: { path } },
    );
  }
  if (owner === "edited") return "edited";
  return present?.equals(content) && (stat.mode & 0o777) === mode ? "same" : "outdated";
}

/** Runs a step of an installation. @throws CNI_INSTALL_FAILED */
export function attempt<T>(what: string, path: string, act: () => T): T {
  try {
    return act();
  } catch (cause) {
    throw new FabricError(
      "CNI_INSTALL_FAILED",
      `${what} ${path}: ${messageOf(cause)}; run as root, or use another directory`,
      { cause, details: { path } },
    );
  }
}

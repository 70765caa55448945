/**
 * Installs the plugin binary and network lists where container runtimes look for them, and removes exactly
 * those. Files are replaced atomically (written to a temporary file, then renamed). The binary is first, so
 * that no runtime reads a list whose plugin is missing.
 *
 * The content identifies Heddle's files (network-list.ts). A list that an operator has extended stays
 * unchanged. A foreign file with the same name stops both operations before any change.
 *
 * The installed files are the record of the earlier options: an option that is absent keeps its value.
 */

import { readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { makeDirectory, replaceFile } from "../../base/files/index.ts";
import { pluginType } from "./config.ts";
import {
  firstFileName,
  furtherFileName,
  furtherFileNames,
  mainFileName,
  ownFileNames,
  usualName,
} from "./list-names.ts";
import { listNameOf, listText, type Owner, offersStatus, ownerOfList, ownListIn } from "./network-list.ts";
import { buildShim, isShim, socketOfShim } from "./shim/shim.ts";

export interface CniInstallOptions {
  /** Socket of the agent. */
  readonly socketPath: string;
  /** Default /opt/cni/bin. */
  readonly binDir?: string;
  /** Default /etc/cni/net.d. */
  readonly confDir?: string;
  /** Name of the network for runtimes; default: the installed one, else `listNameOf` the network. */
  readonly name?: string;
  /** The network that containers join; at first `default`. */
  readonly network?: string;
  /** Further networks, each with its own list, for containers that request them by name. `false` removes all. */
  readonly also?: readonly string[] | false;
  /** Sorts the list before those of other plugins, because most runtimes use the first one. `false` undoes that. */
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
  const { dryRun, confDir, first, also = [] } = settled(options);
  const current = mainFileName(confDir);
  const installed = ownListAt(join(confDir, current));
  const network = options.network ?? installedNetwork(confDir);
  const name =
    options.name ?? (installed?.plugins[0].network === network ? installed.name : listNameOf(network));
  const main = first === undefined ? current : first ? firstFileName(confDir) : usualName;
  const moved = main === current ? undefined : join(confDir, current);
  const withStatus = (list = installed) => options.withStatus ?? (list !== undefined && offersStatus(list));
  const earlier = furtherFileNames(confDir).flatMap((file) => {
    const path = join(confDir, file);
    const list = ownListAt(path);
    return list ? [{ path, list }] : [];
  });
  const further = new Map(
    (also ? earlier : []).map(({ path, list }) => [
      path,
      listText(list.name, list.plugins[0].network, withStatus(list)),
    ]),
  );
  for (const each of also || []) {
    const path = join(confDir, furtherFileName(each));
    const list = ownListAt(path);
    further.set(path, listText(list?.name ?? listNameOf(each), each, withStatus(list)));
  }
  const files = [
    binaryFile(options),
    listFile(join(confDir, main), listText(name, network, withStatus()), moved),
    ...[...further].map(([path, text]) => listFile(path, text)),
  ].map((file) => ({ file, state: stateOf(file) }));
  const actions = files.map(({ file, state }): InstallAction => {
    if (state === "same" || state === "edited") return { kind: "keep", path: file.path };
    if (!dryRun) {
      makeDirectory(dirname(file.path), 0o755);
      attempt("write", file.path, () => replaceFile(file.path, file.content, file.mode));
    }
    return { kind: "write", path: file.path };
  });
  const obsolete = [
    ...(moved !== undefined && statSync(moved, { throwIfNoEntry: false }) ? [moved] : []),
    ...(also ? [] : earlier.map(({ path }) => path)),
  ];
  return [...actions, ...obsolete.map((path) => remove(path, dryRun))];
}

/** Returns the network of the installed main list; `default` if there is none, or an operator has edited it. */
export function installedNetwork(confDir: string): string {
  return ownListAt(join(confDir, mainFileName(confDir)))?.plugins[0].network ?? "default";
}

/** Returns the socket that Heddle's binary in this directory of CNI or netavark calls, if there is one. */
export function installedSocket(directory: string): string | undefined {
  const content = contentOf(join(directory, pluginType));
  return content && socketOfShim(content);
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
  const { confDir = "/etc/cni/net.d", dryRun = false, ...rest } = options;
  return { ...rest, confDir, dryRun };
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

function ownListAt(path: string): ReturnType<typeof ownListIn> {
  const content = contentOf(path);
  return content && ownListIn(content);
}

/** Undefined also if the file cannot be read; the step that checks or writes it reports the reason. */
function contentOf(path: string): Buffer | undefined {
  try {
    return statSync(path).isFile() ? readFileSync(path) : undefined;
  } catch {
    return undefined;
  }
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

/**
 * Reads the definition files of a folder: `*.json` and `*.hcl`, in lexical order, without hidden files and subfolders.
 * A missing folder has no files.
 */
import { existsSync } from "node:fs";
import { readFile as readBytes, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { type DefinitionFile, loadDefinitionReader } from "../../../api/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { decodeFile, systemReason, textBytesMax } from "../../../base/files/index.ts";
import { defaultAgentLimits } from "../../../registry/index.ts";

/** Definition files in `--services-dir`. */
export const definitionFilesMax = 4096;

export interface ReadFile extends DefinitionFile {
  readonly path: string;
}

const missing = "missing";
/** The default folder is here, beside the configuration, and so on no share. */
const localFolders = "/etc/heddle/";

/**
 * Changes whenever a file is added, removed or written. The folder may be on a share that hangs, so it is read in one
 * thread at a time. @throws FILES_READ_FAILED
 */
export async function signatureOf(folder: string, previous?: string): Promise<string> {
  // Most nodes have no such folder, and a failed listing per second would wake a thread and create an error.
  if (previous === missing && folder.startsWith(localFolders) && !existsSync(folder)) return missing;
  const paths = await pathsIn(folder);
  if (!paths) return missing;
  const found: unknown[] = [];
  for (const path of paths) {
    const { mtimeMs, ctimeMs, size, ino } = await stat(path).catch(() => ({}) as Record<string, undefined>);
    found.push([path, mtimeMs, ctimeMs, size, ino]);
  }
  return JSON.stringify(found);
}

/** A file that cannot be read, or that takes the node beyond its limits, has an error and no definitions. @throws FILES_READ_FAILED */
export async function readFolder(
  folder: string,
  limits: Partial<DefinitionFile["room"]> = {},
  consulNamespace?: string,
): Promise<readonly ReadFile[]> {
  const files: ReadFile[] = [];
  for (const path of (await pathsIn(folder)) ?? [])
    files.push({
      path,
      ...(await readFile(path, files.at(-1)?.room ?? { ...defaultAgentLimits, ...limits }, consulNamespace)),
    });
  return files;
}

async function readFile(
  path: string,
  room: DefinitionFile["room"],
  consulNamespace: string | undefined,
): Promise<DefinitionFile> {
  try {
    // Opening a pipe would wait for its writer.
    const entry = await stat(path);
    if (!entry.isFile()) throw unreadable(path, "it is not a file", "remove it from the folder");
    if (entry.size > textBytesMax)
      throw unreadable(path, `it has more than ${textBytesMax / 2 ** 20} MiB`, "remove it from the folder");
    const { readDefinitions } = await loadDefinitionReader();
    return readDefinitions(path, decodeFile("", path, await readBytes(path)), room, { consulNamespace });
  } catch (cause) {
    const error = isFabricError(cause) ? cause : unreadable(path, `${systemReason(cause)}`, undefined, cause);
    return { definitions: [], errors: [error], settings: [], room };
  }
}

/** Returns undefined if the folder is missing. */
async function pathsIn(folder: string): Promise<readonly string[] | undefined> {
  let names: readonly string[];
  try {
    names = await readdir(folder);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw unreadable(folder, `${systemReason(cause)}`, "check --services-dir", cause);
  }
  const chosen = names.filter((name) => /^[^.].*\.(?:json|hcl)$/.test(name)).toSorted();
  if (chosen.length > definitionFilesMax)
    throw unreadable(folder, `it has more than ${definitionFilesMax} definition files`, "merge some of them");
  return chosen.map((name) => join(folder, name));
}

function unreadable(path: string, why: string, fix?: string, cause?: unknown): FabricError {
  return new FabricError("FILES_READ_FAILED", `read ${path}: ${why}`, { fix, cause, details: { path } });
}
